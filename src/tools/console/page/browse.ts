// A list with a filter, a count and an empty state. Rows come with one request; costly details are
// fetched for the rows in sight, or for all while the list is sorted by a detail.

import { Failure, repeat } from "./ask";
import { Child, h, show } from "./dom";
import { plural } from "./format";
import { List, ListOptions } from "./list";
import { filter, problem } from "./page";

export interface Browse<T> extends Omit<ListOptions<T>, "signal" | "seen"> {
    one: string; // "topic"
    rows: (signal: AbortSignal) => Promise<T[]>;
    every: number; // ms between two loads
    text: (row: T) => string; // what the filter looks at
    more?: { title: string; has: (row: T) => boolean }; // rows that a box has to be ticked for
    nothing: (wanted: string) => Child; // in place of the list
    look?: { every: number; at: (rows: T[], isAll: boolean) => Promise<void> };
}

// The last filter of each list, restored on the way back from a row.
const typed = new Map<string, string>();

export function forgetFilters(): void {
    typed.clear();
}

/** Returns a function that reloads the rows. */
export function browse<T>(root: HTMLElement, signal: AbortSignal, what: Browse<T>): () => void {
    const { more, look } = what;
    let rows: T[] | null = null;
    const count = h("span", { class: "dim count" }),
        none = h("div"),
        wrong = h("div"),
        box = h("input", { type: "checkbox" });
    let hasAll = false; // details are being fetched for all rows: scrolling needs no request
    const seen = (): void => (hasAll && list.sortsByDetail ? undefined : details?.());
    const list: List<T> = new List<T>({ ...what, signal, seen });
    const arrange = (): void => {
        const wanted = typed.get(what.label) ?? "";
        const found = (rows ?? []).filter(
            (row) =>
                (box.checked || wanted || !more?.has(row)) &&
                what.text(row).toLowerCase().includes(wanted),
        );
        list.element.hidden = found.length === 0;
        count.textContent = rows && plural(found.length, what.one);
        show(none, rows && found.length === 0 ? what.nothing(wanted) : null);
        list.set(found);
    };
    const field = filter("Filter " + what.label.toLowerCase(), (text) => {
        typed.set(what.label, text);
        arrange();
    });
    field.value = typed.get(what.label) ?? "";
    field.addEventListener("keydown", (event) => {
        const found = [...list.element.querySelectorAll<HTMLElement>("[data-row]")];
        const exact = found.find((row) => row.dataset.row === field.value.trim());
        if (event.key === "Enter") {
            event.preventDefault(); // a dialog that it opens would get it, too
            (exact ?? found[0])?.querySelector<HTMLElement>("a, button")?.click();
        }
    });
    box.addEventListener("change", arrange);
    show(
        root,
        h(
            "div",
            { class: "tools" },
            field,
            more ? h("label", { class: "check" }, box, more.title) : null,
            count,
        ),
        wrong,
        list.element,
        none,
    );
    const again = repeat(
        what.every,
        signal,
        async () => {
            rows = await what.rows(signal);
            show(wrong);
            arrange();
        },
        (error: Failure) => show(wrong, problem(error)),
    );
    const details =
        look &&
        repeat(
            look.every,
            signal,
            async () => {
                hasAll = list.sortsByDetail && rows !== null;
                const wanted = hasAll ? (rows ?? []) : list.inSight();
                if (wanted.length > 0) {
                    await look.at(wanted, hasAll);
                    list.update();
                }
            },
            () => {},
        );
    return again;
}
