// Tables that sort by every column. A List draws only the rows in sight, however many there are,
// and reports them, so that details which cost a request are fetched for these alone.

import { Child, h, show, written } from "./dom";
import { number } from "./format";

export interface Column<T> {
    title: string;
    kind?: string; // classes of its cells: "number", "name", "wide", "last" (a line of its own)
    hint?: string;
    cell: (row: T) => Child;
    order?: (row: T) => string | number | null; // the sort key; without it the cell's text
    isDetail?: boolean; // known for the rows in sight only, unless the list is sorted by it
}

export interface ListOptions<T> {
    label: string;
    columns: Column<T>[];
    key: (row: T) => string;
    link?: (row: T) => string; // where the first cell leads
    seen?: (rows: T[]) => void;
    signal: AbortSignal;
}

const SPARE = 8; // rows above and below the window
const SETTLED_MS = 120; // after scrolling

// The order that the reader has chosen for each table; it outlasts redraws and changes of page.
const orders = new Map<string, { title: string; isDown: boolean }>();

class Sorter<T> {
    readonly head = h("tr");

    constructor(
        private readonly label: string,
        private readonly columns: Column<T>[],
        private readonly changed: () => void,
    ) {
        this.drawHead();
    }

    get column(): Column<T> | undefined {
        return this.columns.find((column) => column.title === orders.get(this.label)?.title);
    }

    /** Rows without a value come last in both directions. */
    sort(rows: T[]): T[] {
        const { column } = this;
        if (!column) {
            return rows;
        }
        const sign = orders.get(this.label)?.isDown ? -1 : 1;
        const key = column.order ?? ((row: T) => h("td", null, column.cell(row)).textContent);
        return rows
            .map((row) => ({ row, key: key(row) }))
            .sort(({ key: x }, { key: y }) =>
                x === y ? 0 : x === null ? 1 : y === null ? -1 : x < y ? -sign : sign,
            )
            .map(({ row }) => row);
    }

    private choose(column: Column<T>): void {
        const isDown =
            column === this.column
                ? !orders.get(this.label)?.isDown
                : /number|trend/.test(column.kind ?? "");
        orders.set(this.label, { title: column.title, isDown });
        this.drawHead();
        this.head.querySelector<HTMLElement>("[aria-sort] button")?.focus({ preventScroll: true });
        this.changed();
    }

    private drawHead(): void {
        const isDown = orders.get(this.label)?.isDown;
        const cell = (column: Column<T>): HTMLElement => {
            const isSorted = column === this.column;
            const arrow = isSorted ? (isDown ? "\u2193" : "\u2191") : "";
            return h(
                "th",
                {
                    class: column.kind,
                    scope: "col",
                    title: column.hint,
                    "aria-sort": isSorted ? (isDown ? "descending" : "ascending") : null,
                },
                column.title &&
                    h(
                        "button",
                        { type: "button", onclick: () => this.choose(column) },
                        column.title,
                        h("span", { class: "arrow", "aria-hidden": "true" }, arrow),
                    ),
            );
        };
        show(this.head, this.columns.map(cell));
    }
}

export class List<T> {
    readonly element: HTMLElement;
    private readonly body = h("tbody");
    private readonly sorter: Sorter<T>;
    private rows: T[] = [];
    private sorted: T[] = [];
    private height = 40;
    private range = "";
    private settled = 0;

    constructor(private readonly options: ListOptions<T>) {
        const { signal, label, columns } = options;
        this.sorter = new Sorter(label, columns, () => this.arrange());
        this.element = h(
            "div",
            { class: "list" },
            h("table", { "aria-label": label }, h("thead", null, this.sorter.head), this.body),
        );
        addEventListener("scroll", () => this.draw(false), { signal, passive: true });
        addEventListener("resize", () => this.draw(true), { signal });
        document.addEventListener("step", (event) => this.step((event as CustomEvent).detail), {
            signal,
        });
        signal.addEventListener("abort", () => clearTimeout(this.settled));
    }

    set(rows: T[]): void {
        this.rows = rows;
        this.arrange();
    }

    /** Returns true if the order depends on details, which all rows need then. */
    get sortsByDetail(): boolean {
        return this.sorter.column?.isDetail ?? false;
    }

    /** Details of rows have changed. */
    update(): void {
        this.sorted = this.sortsByDetail ? this.sorter.sort(this.rows) : this.sorted;
        this.draw(true, false);
    }

    /** Rows in sight. */
    private visible(): [number, number] {
        const top = -this.body.getBoundingClientRect().top / this.height;
        const first = Math.max(0, Math.floor(top));
        const last = Math.ceil(top + innerHeight / this.height);
        return [
            Math.min(first, this.sorted.length),
            Math.min(Math.max(0, last), this.sorted.length),
        ];
    }

    private arrange(): void {
        this.sorted = this.sorter.sort(this.rows);
        this.draw(true);
    }

    private drawRow(row: T, index: number): HTMLElement {
        const { columns, link, key } = this.options;
        return h(
            "tr",
            { "data-row": key(row), "aria-rowindex": index + 2 },
            columns.map((column, i) =>
                h(
                    "td",
                    { class: column.kind, "data-title": column.title },
                    link && i === 0
                        ? h("a", { href: link(row) }, column.cell(row))
                        : column.cell(row),
                ),
            ),
        );
    }

    private gap(rows: number): HTMLElement | null {
        const cell = h("td", { colspan: this.options.columns.length });
        cell.style.height = rows * this.height + "px";
        return rows > 0 ? h("tr", { class: "gap", "aria-hidden": "true" }, cell) : null;
    }

    private draw(anew: boolean, reports = true, isMeasured = false): void {
        const [top, bottom] = this.visible();
        const first = Math.max(0, top - SPARE),
            last = Math.min(bottom + SPARE, this.sorted.length);
        const range = first + "-" + last;
        if (!anew && range === this.range) {
            return;
        }
        const focused = document.activeElement?.closest<HTMLElement>("[data-row]");
        const isInside = focused && this.body.contains(focused);
        const kept = isInside ? focused.dataset.row : undefined;
        this.range = range;
        show(
            this.body,
            this.gap(first),
            this.sorted.slice(first, last).map((row, i) => this.drawRow(row, first + i)),
            this.gap(this.sorted.length - last),
        );
        if (!isMeasured && this.measure()) {
            this.draw(true, reports, true);
            return;
        }
        if (kept !== undefined) {
            this.find(kept)
                ?.querySelector<HTMLElement>("a, button")
                ?.focus({ preventScroll: true });
        }
        if (reports && this.options.seen) {
            clearTimeout(this.settled);
            this.settled = window.setTimeout(() => this.report(), SETTLED_MS);
        }
    }

    /** All rows are as high as the first one: it depends on the width of the window. */
    private measure(): boolean {
        const row = this.body.querySelector("[data-row]");
        const height = row ? row.getBoundingClientRect().height : 0;
        const isNew = height > 0 && Math.abs(height - this.height) > 0.1;
        this.height = isNew ? height : this.height;
        return isNew;
    }

    private report(): void {
        if (!this.options.signal.aborted && this.sorted.length > 0) {
            this.options.seen?.(this.inSight());
        }
    }

    inSight(): T[] {
        const [first, last] = this.visible();
        return this.sorted.slice(first, last);
    }

    private find(key: string): HTMLElement | undefined {
        return [...this.body.querySelectorAll<HTMLElement>("[data-row]")].find(
            (row) => row.dataset.row === key,
        );
    }

    /** To the next row, or the one before. */
    private step(by: number): void {
        const focused = document.activeElement?.closest<HTMLElement>("[data-row]")?.dataset.row;
        const at = this.sorted.findIndex((row) => this.options.key(row) === focused);
        const next = Math.max(
            0,
            Math.min(this.sorted.length - 1, at < 0 ? this.visible()[0] : at + by),
        );
        if (!this.options.link || this.sorted.length === 0) {
            return;
        }
        const place = this.body.getBoundingClientRect().top + next * this.height;
        if (place < 120 || place > innerHeight - 120) {
            scrollBy(0, place - innerHeight / 2);
            this.draw(true);
        }
        this.find(this.options.key(this.sorted[next]))
            ?.querySelector("a")
            ?.focus({ preventScroll: true });
    }
}

/** A whole table, for few rows. */
export function table<T>(label: string, columns: Column<T>[], rows: T[]): HTMLElement {
    const body = h("tbody");
    const cell = (row: T, column: Column<T>): HTMLElement =>
        h("td", { class: column.kind, "data-title": column.title }, column.cell(row));
    const draw = (): void =>
        show(
            body,
            sorter.sort(rows).map((row) => h("tr", null, ...columns.map((one) => cell(row, one)))),
        );
    const sorter = new Sorter(label, columns, draw);
    draw();
    return h(
        "div",
        { class: "list" },
        h("table", { "aria-label": label }, h("thead", null, sorter.head), body),
    );
}

/** A column of numbers, shown by `format`. */
export function numbers<T>(
    title: string,
    value: (row: T) => number | null | undefined,
    format: (n: number) => string = number,
    more: Partial<Column<T>> = {},
): Column<T> {
    const order = (row: T): number | null => value(row) ?? null;
    const cell = (row: T): string => {
        const n = order(row);
        return n === null ? "\u2013" : format(n);
    };
    return { title, kind: "number", cell, order, ...more };
}

/** A column of text that users have written. */
export function texts<T>(title: string, value: (row: T) => string, kind = ""): Column<T> {
    return { title, kind, cell: (row) => written(value(row)), order: value };
}

/** Shown in place of an empty list. */
export function empty(title: string, ...more: Child[]): HTMLElement {
    return h("div", { class: "empty" }, h("strong", null, title), h("div", null, more));
}
