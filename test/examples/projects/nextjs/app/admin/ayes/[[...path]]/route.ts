import { getApp } from "../../../../lib/ayes";
import { isAdmin } from "../../../../lib/login";

async function handle(request: Request) {
  if (!isAdmin(request.headers.get("cookie"))) return new Response("Sign in first", { status: 401 });
  const app = await getApp();
  return app.dashboard({ base: "/admin/ayes" })(request);
}

export { handle as DELETE, handle as GET, handle as POST, handle as PUT };
