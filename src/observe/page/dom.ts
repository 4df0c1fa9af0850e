// Names, ids and errors are untrusted. They enter the page only through these functions, as text.
import type { Label } from './format.ts';

/** `false` stands for no child. */
export type Child = Node | string | false;
type Attributes = Readonly<Record<string, string | number>>;

export function find<Found extends HTMLElement = HTMLElement>(id: string): Found {
  return document.getElementById(id) as Found;
}

/** Creates an HTML element. A string in place of the attributes is its class. */
export function html(tag: string, attributes: Attributes | string, ...children: readonly Child[]): Element {
  return fill(document.createElement(tag), attributes, children);
}

export function svg(tag: string, attributes: Attributes | string, ...children: readonly Child[]): Element {
  return fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
}

function fill(element: Element, attributes: Attributes | string, children: readonly Child[]): Element {
  const entries = Object.entries(typeof attributes === 'string' ? { class: attributes } : attributes);
  for (const [name, value] of entries) if (value !== '') element.setAttribute(name, String(value));
  element.append(...children.filter((child) => child !== false));
  return element;
}

export function show(id: string, ...children: readonly Child[]): void {
  patch(find(id), children);
}

/**
 * Makes the children of `target` look like `children`. It keeps the existing nodes, and with them the focus
 * and the selection. Nodes are matched by their tag and `data-key`, and then by their order.
 */
export function patch(target: Element, children: readonly Child[]): void {
  const unused = [...target.childNodes];
  const wanted = children.filter((child) => child !== false && child !== '') as (Node | string)[];
  const nodes = wanted.map((child) => {
    const node = typeof child === 'string' ? new Text(child) : child;
    const at = unused.findIndex((old) => old.nodeName === node.nodeName && keyOf(old) === keyOf(node));
    const [old] = at < 0 ? [] : unused.splice(at, 1);
    if (old === undefined) return node;
    if (old instanceof Element) patchElement(old, node as Element);
    else if (old.nodeValue !== node.nodeValue) old.nodeValue = node.nodeValue;
    return old;
  });
  arrange(target, nodes);
}

function patchElement(old: Element, next: Element): void {
  for (const name of old.getAttributeNames()) if (!next.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of next.attributes)
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  patch(old, [...next.childNodes]);
}

function keyOf(node: Node): string | null {
  return node instanceof Element ? node.getAttribute('data-key') : null;
}

/** Makes `nodes` the children of `target`, without touching those that are already in order. */
export function arrange(target: Element, nodes: readonly Node[]): void {
  const kept = new Set(nodes);
  for (const child of [...target.childNodes]) if (!kept.has(child)) child.remove();
  let next = target.firstChild;
  for (const node of nodes) {
    if (node === next) next = next.nextSibling;
    else target.insertBefore(node, next);
  }
}

/** Whether the element contains the focus or a part of the selection. */
export function isInUse(element: Element): boolean {
  const selection = getSelection();
  const isSelected = selection?.type === 'Range' && selection.containsNode(element, true);
  return isSelected || element.contains(document.activeElement);
}

export function badge([text, tone]: Label): Element {
  return html('span', `badge ${tone}`, text);
}
