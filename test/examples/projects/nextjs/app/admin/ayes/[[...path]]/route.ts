import { getApp } from "../../../../lib/ayes";
import { isAdmin } from "../../../../lib/login";

function authorize({ headers }: Request) {
  return isAdmin(headers.get("cookie")) || new Response("Sign in first", { status: 401 });
}

async function handle(request: Request) {
  const app = await getApp();
  return app.dashboard({ base: "/admin/ayes", authorize })(request);
}

export { handle as DELETE, handle as GET, handle as POST, handle as PUT };
