/** Entry of the room's page: people log in, talk and vote. */

import { render } from "preact";
import { signsInByLink } from "../live/owner-link.js";
import { Login } from "./login.js";
import { useRoom } from "./presence.js";
import { Room } from "./room.js";

function Page() {
  const room = useRoom();
  const { news, problem, enter } = room;
  return news ? <Room room={room} news={news} /> : <Login enter={enter} problem={problem} />;
}

// Another link has another key.
addEventListener("hashchange", () => location.reload());
if (!signsInByLink()) render(<Page />, document.getElementById("page") as HTMLElement);
