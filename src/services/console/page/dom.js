// Builds and updates elements. Strings only ever become text nodes, never markup.

export const byId = (id) => document.getElementById(id);

const present = (children) => children.flat().filter(Boolean);

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element[name] = value;
    else element.setAttribute(name, value);
  }
  element.append(...present(children));
  return element;
}

export const html = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);

export const svg = (tag, attributes = {}, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

// Gives `parent` these children. Unchanged nodes stay, so a selection or a scroll position survives each update.
export function show(parent, ...children) {
  const wanted = present(children).map((child) => (typeof child === "string" ? new Text(child) : child));
  wanted.forEach((node, i) => {
    const old = parent.childNodes[i];
    if (!old) parent.append(node);
    else if (!old.cloneNode().isEqualNode(node.cloneNode())) old.replaceWith(node);
    else if (old instanceof Element) show(Object.assign(old, { onclick: node.onclick }), ...node.childNodes);
  });
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
}

// `cells` has a function for each column.
export function table(cells, items) {
  const columns = Object.entries(cells);
  const row = (item, i) =>
    html("tr", {}, columns.map(([name, cell]) => html("td", { "data-name": name }, cell(item, i))));
  return [
    html("thead", {}, html("tr", {}, columns.map(([name]) => html("th", { scope: "col", "data-name": name }, name)))),
    html("tbody", {}, items.map(row)),
  ];
}
