// Elements, made of names and text: nothing here reads HTML, so what users wrote stays text.

export type Child = Node | string | number | null | undefined | false | Child[];
type Value = string | number | boolean | null | undefined | ((event: any) => void);
export type Props = { [name: string]: Value };

const SVG = "http://www.w3.org/2000/svg";

function fill(element: Element, props: Props | null, children: Child[]): void {
    for (const [name, value] of Object.entries(props ?? {})) {
        if (typeof value === "function") {
            element.addEventListener(name.slice(2), value);
        } else if (value !== false && value !== null && value !== undefined) {
            element.setAttribute(name, value === true ? "" : String(value));
        }
    }
    put(element, children);
}

function put(element: Element, children: Child[]): void {
    for (const child of children) {
        if (Array.isArray(child)) {
            put(element, child);
        } else if (child !== null && child !== undefined && child !== false) {
            element.append(child instanceof Node ? child : String(child));
        }
    }
}

/** h("a", { href: "#/", onclick: go }, "text", other) */
export function h<K extends keyof HTMLElementTagNameMap>(
    tag: K,
    props: Props | null = null,
    ...children: Child[]
): HTMLElementTagNameMap[K] {
    const element = document.createElement(tag);
    fill(element, props, children);
    return element;
}

export function svg(tag: string, props: Props | null = null, ...children: Child[]): SVGElement {
    const element = document.createElementNS(SVG, tag) as SVGElement;
    fill(element, props, children);
    return element;
}

/** Replaces what is in the element. */
export function show(element: Element, ...children: Child[]): void {
    element.replaceChildren();
    put(element, children);
}

const CONTROLS = /[\u0000-\u0008\u000b-\u001f\u007f]/g;
// What turns the direction of text around, so that "a.b" is read as "b.a".
const TURNS = /[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069\ufeff]/g;

function picture(control: string): string {
    const code = control.charCodeAt(0);
    return String.fromCharCode(code === 0x7f ? 0x2421 : 0x2400 + code);
}

function name(turn: string): string {
    return "\u27e8U+" + turn.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0") + "\u27e9";
}

/** Text that users wrote, with every character visible. */
export function visible(text: string): string {
    return text.replace(CONTROLS, picture).replace(TURNS, name);
}

/** The same as an element that keeps its direction to itself. */
export function written(text: string, kind = ""): HTMLElement {
    return h("bdi", { class: kind || null }, visible(text));
}

/** An icon of lines in a square of 24. */
export function icon(path: string): SVGElement {
    return svg(
        "svg",
        { viewBox: "0 0 24 24", class: "icon", "aria-hidden": "true" },
        svg("path", { d: path }),
    );
}

export function button(text: string, click: () => void, props: Props = {}): HTMLButtonElement {
    const key = props["data-key"];
    return h(
        "button",
        { type: "button", onclick: click, title: key ? "Key: " + key : null, ...props },
        text,
    );
}
