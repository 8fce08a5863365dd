import { render } from "preact";

import { Widget } from "./widget.js";

render(<Widget />, document.body.appendChild(document.createElement("aside")));
