// Elements are built here and nowhere else. A string always becomes a text node, so names from clients stay text.

const svgTags = ["svg", "path", "polyline"];

// h makes an element. tag may have classes, as in "p.note.bad". Attributes and children that are false or null are left out.
export function h(tag, ...children) {
  const [name, ...classes] = tag.split(".");
  const element = svgTags.includes(name) ? document.createElementNS("http://www.w3.org/2000/svg", name) : document.createElement(name);
  if (classes.some(Boolean)) element.setAttribute("class", classes.join(" ").trim());
  const present = (value) => value !== false && value != null;
  if (children[0]?.constructor === Object) {
    for (const [key, value] of Object.entries(children.shift())) if (present(value)) element.setAttribute(key, value);
  }
  for (const child of children.flat(Infinity)) if (present(child)) element.append(child);
  return element;
}

// once makes an element whose content is expensive. show calls build only if the element in its place has another key.
export function once(tag, key, build) {
  return Object.assign(h(tag, {"data-once": key}), {build});
}

// show makes the content of an element equal to children. It keeps the nodes that need no change, so that a refresh does
// not disturb the focus, a selection, typed text or an open <details>.
export function show(element, ...children) {
  patchChildren(element, h("div", ...children));
  for (const part of element.querySelectorAll("[data-once]")) {
    if (part.build) part.replaceChildren(...h("div", part.build()).childNodes);
    part.build = null;
  }
  for (const select of element.querySelectorAll("select")) if (select.value !== select.dataset.value) select.value = select.dataset.value;
}

function patchChildren(old, wanted) {
  const nodes = [...wanted.childNodes];
  nodes.forEach((node, i) => old.childNodes[i] ? patch(old.childNodes[i], node) : old.append(node));
  while (old.childNodes.length > nodes.length) old.lastChild.remove();
}

function patch(old, wanted) {
  if (old.nodeName !== wanted.nodeName || old.dataset?.once !== wanted.dataset?.once) return old.replaceWith(wanted);
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== wanted.data) old.data = wanted.data;
    return;
  }
  if (old.nodeName === "INPUT" && old !== document.activeElement && old.defaultValue !== wanted.defaultValue) old.value = wanted.value;
  for (const name of old.getAttributeNames()) if (name !== "open" && !wanted.hasAttribute(name)) old.removeAttribute(name);
  for (const {name, value} of wanted.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  if (!wanted.build) patchChildren(old, wanted);
}
