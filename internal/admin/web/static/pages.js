// What all pages do: refresh, send forms in place, and read charts. The node renders everything.

export const $ = (selector, within = document) => within.querySelector(selector);
export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
export const parse = (html) => new DOMParser().parseFromString(html, "text/html");

// shown waits until the tab is visible.
export async function shown() {
  while (document.hidden) {
    await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
  }
}

// ask returns the node's answer, or null after saying that there is none.
export async function ask(url, options = { headers: { "Foxmq-Refresh": "1" } }) {
  let answer = null;
  try {
    const response = await fetch(url, { ...options, signal: AbortSignal.timeout(12000) });
    if (new URL(response.url).pathname === "/login") {
      location.reload();
      return null;
    }
    const fromProxy = response.status === 502 || response.status === 504;
    if (!fromProxy) answer = { ok: response.ok, text: await response.text() };
  } catch {
    // The banner says it.
  }
  $("#gone").hidden = answer !== null;
  return answer;
}

const keyOf = (node) => `${node.nodeName} ${node.id || node.dataset?.key || ""}`;

// morph makes a node like a fresh one and touches only what differs, so that focus, selection and scroll position stay.
function morph(node, fresh) {
  if (node.isEqualNode(fresh)) return;
  if (node.nodeType !== Node.ELEMENT_NODE) {
    const selection = getSelection();
    if (selection.isCollapsed || !selection.containsNode(node, true)) node.data = fresh.data;
    return;
  }
  if (node.matches("form[data-stay], .chart.read")) return;
  for (const name of node.getAttributeNames()) if (!fresh.hasAttribute(name)) node.removeAttribute(name);
  for (const { name, value } of fresh.attributes) if (node.getAttribute(name) !== value) node.setAttribute(name, value);

  const spare = Map.groupBy(node.childNodes, keyOf);
  const pairs = [...fresh.childNodes].map((child) => [spare.get(keyOf(child))?.shift() ?? child, child]);
  for (const gone of [...spare.values()].flat()) gone.remove();
  let next = node.firstChild;
  for (const [child, wanted] of pairs) {
    // Moving an element takes its focus, so the blank text before it gives way.
    while (next !== child && child.parentNode === node && next.nodeType === Node.TEXT_NODE) {
      next = next.nextSibling;
      next.previousSibling.remove();
    }
    if (child === next) next = next.nextSibling;
    else node.insertBefore(child, next);
    morph(child, wanted);
  }
}

function update(page, ...parts) {
  for (const part of parts) if ($(part, page)) morph($(part), $(part, page));
}

// The content is refreshed after data-every seconds, unless that is 0. In between, the page only asks how the node is.
async function refresh() {
  for (let last = performance.now(); ; ) {
    await sleep(3000);
    await shown();
    const every = Number($("#content").dataset.every);
    const due = every > 0 && Math.round((performance.now() - last) / 1000) >= every;
    const answer = await ask(due ? location.href : "/pulse");
    if (answer) update(parse(answer.text), "#pulse", ...(due ? ["#content"] : []));
    if (due) last = performance.now();
  }
}

// A form with data-stay keeps what was typed, whatever the answer is.
document.addEventListener("submit", async (event) => {
  const form = event.target;
  if (form.dataset.confirm && !confirm(form.dataset.confirm)) return event.preventDefault();
  if (!("stay" in form.dataset)) return;
  event.preventDefault();
  if (form.ariaBusy) return;
  form.ariaBusy = "true";
  $("#outcome").replaceChildren();
  const answer = await ask(form.action, { method: "POST", body: new URLSearchParams(new FormData(form)) });
  form.ariaBusy = null;
  if (!answer) return;
  const page = parse(answer.text);
  const said = $(answer.ok ? "#outcome p" : "#failure", page)?.textContent ?? answer.text.slice(0, answer.ok ? 0 : 200);
  Object.assign($("output", form), { className: answer.ok ? "good" : "bad", textContent: said });
  if (answer.ok) for (const secret of form.querySelectorAll("[type=password]")) secret.value = "";
  if (answer.ok && Number($("#content").dataset.every)) update(page, "#content");
});

// The legend of a chart shows the values under the pointer.
function readChart(event) {
  const plot = event.target.closest?.(".plot");
  if (!plot) return;
  const chart = plot.closest(".chart");
  const box = plot.getBoundingClientRect();
  const reading = chart.classList.toggle("read", event.type === "pointermove");
  const share = reading ? Math.min(Math.max((event.clientX - box.left) / box.width, 0), 1) : 1;
  for (const label of chart.querySelectorAll("[data-values]")) {
    const values = label.dataset.values.split("|");
    label.textContent = values[Math.round(share * (values.length - 1))];
  }
  $(".cursor", plot).setAttribute("d", `M${share * plot.viewBox.baseVal.width} 0v1000`);
}
document.addEventListener("pointermove", readChart);
document.addEventListener("pointerout", readChart);

refresh();
