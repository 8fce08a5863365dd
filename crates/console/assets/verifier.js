// Passes the chosen files to the WebAssembly build of crates/verifier, and shows its statement.

/**
 * The fields of `Statement` in crates/verifier.
 * @typedef {object} Statement
 * @property {string} status
 * @property {string} title
 * @property {string} summary
 * @property {string[]} [warnings]
 * @property {string[]} [proved]
 * @property {string[]} [notProved]
 * @property {string} [policySha256]
 * @property {string} [output]
 */

/**
 * @typedef {object} Exports
 * @property {WebAssembly.Memory} memory
 * @property {(slot: number, length: number) => number} reserve
 * @property {(purged: number, complete: number, withinKm: number) => number} check
 * @property {() => number} statement
 */

/**
 * @template {HTMLElement} T
 * @param {string} id
 * @param {new () => T} type
 * @returns {T}
 */
function byId(id, type) {
  const found = document.getElementById(id);
  if (!(found instanceof type)) throw new Error(`the page has no element ${id}`);
  return found;
}

/** @param {string} id */
const input = (id) => byId(id, HTMLInputElement);

/** The file inputs, in the order of the module's slots. */
const SLOTS = ["evidence", "policy", "ticket", "nonce", "annex"];
const form = byId("verifier", HTMLFormElement);
const verdict = byId("verdict", HTMLElement);
/** @type {Promise<WebAssembly.Module> | undefined} */
let compiled;
/** Counts the changes of the form, so that a slow verdict cannot replace a newer one. */
let changes = 0;

/** @returns {Promise<Exports>} a fresh instance, which remembers no earlier file */
async function instantiate() {
  const base64 = byId("module", HTMLTemplateElement).dataset.base64 ?? "";
  compiled ??= WebAssembly.compile(Uint8Array.from(atob(base64), (byte) => byte.charCodeAt(0)));
  const instance = await WebAssembly.instantiate(await compiled);
  return /** @type {Exports} */ (instance.exports);
}

/** @returns {Promise<Statement>} */
async function check() {
  const within = input("within");
  if (!within.validity.valid) throw new Error("The distance must be a whole number from 0 to 1,000,000.");
  const module = await instantiate();
  const bytesMax = Number(form.dataset.bytesMax);
  for (const [slot, id] of SLOTS.entries()) {
    const file = input(id).files?.[0];
    if (!file) continue;
    if (file.size > bytesMax) throw new Error(`The ${id} file exceeds ${String(bytesMax / 2 ** 20)} MiB.`);
    const bytes = new Uint8Array(await file.arrayBuffer());
    const address = module.reserve(slot, bytes.length);
    if (address === 0) throw new Error(`The verifier did not accept the ${id} file.`);
    new Uint8Array(module.memory.buffer, address, bytes.length).set(bytes);
  }
  const withinKm = within.value === "" ? -1 : within.valueAsNumber;
  const length = module.check(Number(input("purged").checked), Number(input("complete").checked), withinKm);
  const json = new TextDecoder().decode(new Uint8Array(module.memory.buffer, module.statement(), length));
  /** @type {unknown} */
  const statement = JSON.parse(json);
  return /** @type {Statement} */ (statement);
}

/**
 * Strings become text nodes, so nothing in a file is ever parsed as HTML.
 * @param {string} tag
 * @param {...(Node | string)} children
 * @returns {HTMLElement}
 */
function element(tag, ...children) {
  const created = document.createElement(tag);
  created.append(...children);
  return created;
}

/**
 * @param {string} title
 * @param {string[]} lines
 * @returns {HTMLElement[]}
 */
function list(title, lines = []) {
  const items = lines.map((line) => element("li", line));
  return items.length === 0 ? [] : [element("h3", title), element("ul", ...items)];
}

/** @param {Statement} statement */
function show({ status, title, summary, warnings = [], proved, notProved, policySha256, output }) {
  verdict.dataset.status = status;
  const stressed = warnings.map((line) => element("p", element("strong", line)));
  byId("headline", HTMLElement).replaceChildren(element("h2", title), element("p", summary), ...stressed);
  const parts = [...list("What it proves", proved), ...list("It does not prove", notProved)];
  if (policySha256) {
    const advice = "The verdict holds only if this is the policy that you trust. Its SHA-256 is ";
    parts.push(element("h3", "Policy"), element("p", advice, element("code", policySha256)));
  }
  if (output) {
    parts.push(element("details", element("summary", "Output of eunoe verify"), element("pre", output)));
  }
  byId("statement", HTMLElement).replaceChildren(...parts);
}

/**
 * Replaces the verdict after each change, so that it never describes files that are no longer chosen.
 * @param {EventTarget | null} [changed]
 */
async function update(changed) {
  const change = ++changes;
  const missing = ["evidence", "policy"].filter((id) => !input(id).files?.length);
  if (missing.length > 0) {
    show({ status: "waiting", title: "No verdict yet", summary: `Choose the ${missing.join(" and the ")}.` });
    return;
  }
  show({ status: "waiting", title: "Verifying", summary: "This takes a moment." });
  const statement = await check().catch((/** @type {unknown} */ error) => ({
    status: "unusable",
    title: "Not checked",
    summary: error instanceof Error ? error.message : String(error),
  }));
  if (change !== changes) return;
  show(statement);
  // On a phone the verdict is below the screen. The further checks stay in view while in use.
  if (changed === input("evidence") || changed === input("policy")) {
    byId("headline", HTMLElement).scrollIntoView({ block: "nearest" });
  }
}

/**
 * A file goes to the field that it is dropped on. Only a drop on its own field makes a file the policy.
 * @param {DragEvent} event
 */
function drop(event) {
  const files = event.dataTransfer?.files;
  if (!files?.length) return;
  event.preventDefault();
  if (files.length > 1) {
    changes++;
    show({ status: "unusable", title: "Not checked", summary: "Drop each file on its own field." });
    return;
  }
  const field = event.target instanceof Element ? event.target.closest(".file") : null;
  const target = field?.querySelector("input") ?? input("evidence");
  target.files = files;
  void update(target);
}

form.addEventListener("input", (event) => void update(event.target));
// Choosing the same file again counts as cancelling, although its content may have changed.
form.addEventListener("cancel", () => void update());
// The fields are still filled while this event runs.
form.addEventListener("reset", () => setTimeout(() => void update()));
form.addEventListener("submit", (event) => {
  event.preventDefault();
});
document.addEventListener("dragover", (event) => {
  event.preventDefault();
});
document.addEventListener("drop", drop);
// Files may have been chosen before this script ran.
void update();
