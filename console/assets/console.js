// Keeps the page current, and handles the keyboard, the time slider and the theme. The server renders and escapes all HTML.

const LOG_LINES = 5000;
const SLIDER_PAUSE_MS = 400;

const content = /** @type {HTMLElement} */ (document.getElementById("content"));
const offline = /** @type {HTMLElement} */ (document.getElementById("offline"));
/** @type {EventSource | undefined} */
let events;
/** @type {string | undefined} */
let pending;
let isPointerDown = false;
let prefix = "";

/** Replaces the content, but not while that would undo a selection or swallow a click. */
function showPending() {
  const selection = getSelection();
  if (pending === undefined || isPointerDown || (selection?.toString() && content.contains(selection.anchorNode))) return;
  const focused = content.querySelector("a:focus")?.getAttribute("href");
  const offsets = [...content.querySelectorAll("section")].map((section) => section.scrollLeft);
  content.innerHTML = pending;
  pending = undefined;
  content.querySelectorAll("section").forEach((section, index) => {
    section.scrollLeft = offsets[index] ?? 0;
  });
  [...content.querySelectorAll("a")].find((link) => link.getAttribute("href") === focused)?.focus({ preventScroll: true });
  const log = document.getElementById("log");
  log?.scrollTo(0, log.scrollHeight);
}

/** @type {string[]} */
const lines = [];

/** Adds the lines of one frame together, since measuring the log is slow. */
function showLines() {
  const [log, html] = [document.getElementById("log"), lines.splice(0).join("")];
  if (!log) return;
  const isAtEnd = log.scrollTop + log.clientHeight >= log.scrollHeight - 20;
  log.insertAdjacentHTML("beforeend", html);
  for (let count = log.childElementCount; count > LOG_LINES; count--) log.firstElementChild?.remove();
  if (isAtEnd) log.scrollTo(0, log.scrollHeight);
}

/** A hidden tab gives its connection up, since a browser has only six for all tabs. */
function connect() {
  events?.close();
  if (document.hidden || !("live" in document.body.dataset)) return;
  let hasFailed = false;
  events = new EventSource(location.href);
  for (const name of ["page", "failure"]) {
    events.addEventListener(name, (event) => {
      hasFailed = name === "failure";
      pending = JSON.parse(event.data);
      showPending();
    });
  }
  events.addEventListener("line", (event) => {
    if (lines.push(JSON.parse(event.data)) === 1) requestAnimationFrame(showLines);
  });
  events.addEventListener("open", () => {
    offline.hidden = true;
  });
  events.addEventListener("error", () => {
    // The server ends the stream after a failure, which the content already shows.
    offline.hidden = hasFailed;
    hasFailed = false;
  });
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  if (event.target instanceof HTMLInputElement && event.target.type !== "range") {
    if (event.key === "Escape") event.target.blur();
    return;
  }
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  const keys = prefix + event.key;
  prefix = keys === "g" ? "g" : "";
  const target = document.querySelector(`[data-key="${CSS.escape(keys)}"]`);
  if (target instanceof HTMLInputElement) {
    event.preventDefault();
    target.focus();
    target.select();
  } else if (target instanceof HTMLElement) {
    target.click();
  } else if (keys === "j" || keys === "k") {
    const rows = [...content.querySelectorAll("a")].filter((link) => "row" in link.dataset);
    rows[rows.findIndex((row) => row.matches(":focus")) + (keys === "j" ? 1 : -1)]?.focus();
  }
}

/**
 * @param {HTMLInputElement} slider
 * @param {HTMLInputElement} field
 */
function setUpSlider(slider, field) {
  const chosen = () => (slider.value === slider.max ? undefined : new Date(slider.valueAsNumber * 1000));
  const loaded = { at: Date.now(), max: Number(slider.max) };
  let timer = 0;
  slider.addEventListener("pointerenter", () => {
    const isNow = !chosen();
    slider.max = String(loaded.max + Math.floor((Date.now() - loaded.at) / 1000));
    if (isNow) slider.value = slider.max;
  });
  slider.addEventListener("input", () => {
    clearTimeout(timer);
    // Swedish has the order of ISO 8601.
    field.value = chosen()?.toLocaleString("sv") ?? "";
  });
  slider.addEventListener("change", () => {
    timer = window.setTimeout(() => {
      field.value = chosen()?.toISOString() ?? "";
      field.form?.requestSubmit();
    }, SLIDER_PAUSE_MS);
  });
}

function setUpTheme() {
  const style = document.documentElement.style;
  style.colorScheme = localStorage.getItem("theme") ?? "";
  document.getElementById("theme")?.addEventListener("click", () => {
    const isDark = style.colorScheme ? style.colorScheme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
    style.colorScheme = isDark ? "light" : "dark";
    localStorage.setItem("theme", style.colorScheme);
  });
}

history.replaceState(null, "", document.body.dataset.address);
setUpTheme();
const [slider, field] = [document.getElementById("slider"), document.getElementById("at")];
if (slider instanceof HTMLInputElement && field instanceof HTMLInputElement) setUpSlider(slider, field);
const namespace = /** @type {HTMLInputElement} */ (document.getElementById("namespace"));
namespace.addEventListener("change", () => namespace.form?.requestSubmit());
for (const name of ["pointerdown", "pointerup", "pointercancel", "contextmenu"]) {
  document.addEventListener(name, () => {
    isPointerDown = name === "pointerdown";
    setTimeout(showPending);
  });
}
document.addEventListener("selectionchange", showPending);
document.addEventListener("keydown", onKey);
document.addEventListener("visibilitychange", connect);
window.addEventListener("beforeunload", () => document.body.classList.add("loading"));
window.addEventListener("pageshow", () => document.body.classList.remove("loading"));
connect();
