// Reloads the page periodically, unless the reader has turned that off or has started to fill in a form.
const box = /** @type {HTMLInputElement} */ (document.getElementById("refresh"));
const PAUSED = `paused ${location.pathname}`;

box.checked = sessionStorage.getItem(PAUSED) === null;
box.parentElement?.removeAttribute("hidden");
box.addEventListener("change", () => {
  if (box.checked) sessionStorage.removeItem(PAUSED);
  else sessionStorage.setItem(PAUSED, "");
});
for (const form of document.forms) form.addEventListener("input", () => (box.checked = false));

setInterval(() => {
  const isTyping = document.activeElement?.matches("form :is(input, textarea, select)");
  if (box.checked && !document.hidden && !isTyping) location.reload();
}, Number(box.dataset.seconds) * 1000);
