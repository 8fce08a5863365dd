import { render } from "preact";

import { causeOf, openSession } from "../browser/session.js";
import { Desk } from "./desk.js";

const KEY = "desk-key";

// The agent's link has the key in its fragment. Move it out of the address bar, where others can see it.
if (location.hash !== "") {
  sessionStorage.setItem(KEY, location.hash.slice(1));
  history.replaceState(null, "", location.pathname);
}
addEventListener("hashchange", () => location.reload());

try {
  render(<Desk session={await openSession(sessionStorage.getItem(KEY) ?? "")} />, document.body);
} catch (error) {
  render(
    <main class="card stack signed-out">
      <h1>Support desk</h1>
      <p>You are not signed in: {causeOf(error)}.</p>
      <p class="hint">Open an agent’s link. The back end prints new links each time it starts.</p>
    </main>,
    document.body,
  );
}
