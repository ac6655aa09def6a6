// Messages of a topic: the newest, the oldest, from a time or an offset on; those that have a text
// in them; and live.

import { Failure } from "./ask";
import { button, h, show, written } from "./dom";
import { saveButtons } from "./files";
import { number, plural, toTime, when, zone } from "./format";
import { empty } from "./list";
import { brief, exportOf, Format, outcome, whole } from "./message";
import { address, Page, problem, withQuery } from "./page";
import { ends, follow, Message, Part, Scan } from "./scan";

const AT_A_TIME = 50,
    SHOWN_MAX = 500;

class Rows {
    readonly element: HTMLElement;
    messages: Message[] = [];
    private readonly body = h("tbody");
    format: Format = (localStorage.getItem("format") as Format | null) ?? "auto";

    constructor(
        private readonly topic: string,
        private readonly newestFirst: boolean,
    ) {
        this.element = h(
            "div",
            { class: "list messages" },
            h(
                "table",
                { "aria-label": "Messages" },
                h(
                    "thead",
                    null,
                    h(
                        "tr",
                        null,
                        h("th", null, "Time"),
                        h("th", { class: "number" }, "Partition"),
                        h("th", { class: "number" }, "Offset"),
                        h("th", null, "Key"),
                        h("th", { class: "wide" }, "Value"),
                    ),
                ),
                this.body,
            ),
        );
        this.element.hidden = true;
    }

    private row(message: Message): HTMLElement[] {
        const more = h("td", { colspan: 5 });
        const line = h("tr", { class: "line" });
        const below = h("tr", { class: "below", hidden: true }, more);
        const open = h("button", { type: "button", "aria-expanded": "false" }, when(message.t));
        const toggle = (): void => {
            below.hidden = !below.hidden;
            open.setAttribute("aria-expanded", String(!below.hidden));
            show(more, below.hidden ? null : whole(this.topic, message, this.format));
        };
        show(
            line,
            h("td", { class: "name" }, open),
            h("td", { class: "number", "data-title": "Partition" }, String(message.p)),
            h("td", { class: "number", "data-title": "Offset" }, String(message.o)),
            h("td", { "data-title": "Key" }, brief(message.k, this.format)),
            h(
                "td",
                { class: "wide", "data-title": "Value" },
                outcome(message),
                brief(message.v, this.format),
            ),
        );
        line.addEventListener("click", (event) => {
            if (!getSelection()?.toString() && !(event.target as Element).closest("a")) {
                toggle();
            }
        });
        return [line, below];
    }

    add(messages: Message[], inFront = false): void {
        const sign = this.newestFirst ? -1 : 1;
        const sorted = [...messages].sort((a, b) => sign * (a.t - b.t || a.o - b.o));
        const rows = sorted.flatMap((message) => this.row(message));
        this.messages = inFront ? [...sorted, ...this.messages] : [...this.messages, ...sorted];
        this.body[inFront ? "prepend" : "append"](...rows);
        if (inFront) {
            // what is followed for hours must not fill the memory
            this.messages.length = Math.min(this.messages.length, SHOWN_MAX);
            [...this.body.children].slice(2 * SHOWN_MAX).forEach((row) => row.remove());
        }
        this.element.hidden = this.messages.length === 0;
    }

    /** To the next message, or the one before. */
    step(by: number): void {
        const lines = [...this.body.querySelectorAll<HTMLElement>("tr.line button")];
        const here = lines.indexOf(document.activeElement as HTMLElement);
        lines[Math.max(0, Math.min(lines.length - 1, here < 0 ? 0 : here + by))]?.focus();
    }

    redraw(): void {
        show(
            this.body,
            this.messages.flatMap((message) => this.row(message)),
        );
    }
}

interface Wish {
    from: string; // newest, oldest, time, offset
    at: string;
    partition: string;
    find: string;
}

function start(part: Part, wish: Wish): number {
    return wish.from === "oldest"
        ? part.start
        : wish.from === "offset"
          ? Math.min(Math.max(part.start, Number(wish.at)), part.end)
          : part.at;
}

function tools(topic: string, wish: Wish, partitions: number): HTMLElement {
    const from = h(
        "select",
        { name: "from", "aria-label": "From" },
        [
            ["newest", "Newest first"],
            ["oldest", "Oldest first"],
            ["time", "From a time"],
            ["offset", "From an offset"],
        ].map(([value, label]) => h("option", { value, selected: value === wish.from }, label)),
    );
    const partition = h(
        "select",
        { name: "partition", "aria-label": "Partition" },
        h("option", { value: "" }, "All partitions"),
        Array.from({ length: partitions }, (_, i) =>
            h(
                "option",
                { value: String(i), selected: wish.partition === String(i) },
                "Partition " + i,
            ),
        ),
    );
    const at = h("input", { name: "at", class: "at", autocomplete: "off", required: true });
    const find = h("input", {
        type: "search",
        name: "find",
        value: wish.find,
        "data-key": "/",
        placeholder: "Text, or $.customer.id=42",
        "aria-label": "Search",
        spellcheck: "false",
        autocomplete: "off",
    });
    const fit = (): void => {
        at.hidden = from.value !== "time" && from.value !== "offset";
        at.disabled = at.hidden;
        const isTime = from.value === "time";
        at.title = isTime ? `Such as -15m, 10:30 or 2026-12-21 10:30, in ${zone()}` : "";
        at.setAttribute("aria-label", isTime ? "Time, " + zone() : "Offset");
        at.value =
            wish.from === from.value
                ? isTime
                    ? when(Number(wish.at)).replace(/\.000$/, "")
                    : wish.at
                : isTime
                  ? "-1h"
                  : "0";
    };
    const fits = (): boolean =>
        at.hidden || !Number.isNaN(from.value === "time" ? toTime(at.value) : Number(at.value));
    const choose = (): void => {
        from.value = "time";
        fit();
        at.focus();
        at.select();
    };
    const form = h(
        "form",
        { class: "tools" },
        from,
        at,
        button("", choose, { hidden: true, "data-key": "t" }),
        partition,
        find,
        h("button", { type: "submit", class: "main" }, "Show"),
    );
    from.addEventListener("change", fit);
    at.addEventListener("input", () => at.setCustomValidity(fits() ? "" : at.title || "A number"));
    fit();
    form.addEventListener("submit", (event) => {
        event.preventDefault();
        const time = from.value === "time" ? String(toTime(at.value)) : at.value;
        const query = {
            from: from.value,
            at: at.hidden ? "" : time,
            partition: partition.value,
            find: find.value,
        };
        const next = withQuery(address("topics", topic, "messages"), query);
        if (next === location.hash) {
            dispatchEvent(new HashChangeEvent("hashchange")); // the same again
        } else {
            location.hash = next;
        }
    });
    return form;
}

/** Follows the topic until the button is pressed again. */
function live(
    page: Page,
    topic: string,
    wish: Wish,
    rows: Rows,
    told: (text: string) => void,
    failed: (error: unknown) => void,
): HTMLButtonElement {
    let stop: AbortController | null = null;
    const toggle = async (): Promise<void> => {
        if (stop) {
            stop.abort();
            return;
        }
        stop = new AbortController();
        const { signal } = stop;
        page.signal.addEventListener("abort", () => stop?.abort());
        press.setAttribute("aria-pressed", "true");
        let skipped = 0,
            came = 0;
        try {
            const parts = await ends(
                topic,
                wish.partition === "" ? null : Number(wish.partition),
                signal,
            );
            told("Waiting for new messages \u2026");
            await follow(topic, parts, wish.find, signal, (messages, left) => {
                rows.add(messages, true);
                came += messages.length;
                skipped += left;
                told(
                    plural(came, "new message") +
                        (skipped > 0
                            ? ", " + number(skipped) + " left out: they come too fast"
                            : ""),
                );
            });
        } catch (error) {
            if (!signal.aborted) {
                failed(error);
            }
        } finally {
            stop = null;
            press.setAttribute("aria-pressed", "false");
        }
    };
    const press = button("Live", () => void toggle(), {
        class: "live",
        "data-key": "l",
        "aria-pressed": "false",
    });
    return press;
}

export async function messages(
    page: Page,
    topic: string,
    partitions: number,
    root: HTMLElement,
): Promise<void> {
    const { query, signal } = page;
    const wish: Wish = {
        from: query.get("from") ?? "newest",
        at: query.get("at") ?? "",
        partition: query.get("partition") ?? "",
        find: query.get("find") ?? "",
    };
    const isBackwards = wish.from === "newest";
    const rows = new Rows(topic, isBackwards);
    document.addEventListener("step", (event) => rows.step((event as CustomEvent).detail), {
        signal,
    });
    const progress = h("p", { class: "progress", role: "status" }),
        saving = h("div"),
        below = h("div");
    const failed = (error: unknown): void => {
        if (error instanceof Failure) {
            show(
                below,
                problem(error),
                button("Try again", () => void go()),
            );
        } else if (!signal.aborted) {
            throw error;
        }
    };
    const format = h(
        "select",
        { "aria-label": "Format" },
        ["auto", "text", "json", "hex"].map((name) =>
            h("option", { value: name, selected: name === rows.format }, name),
        ),
    );
    format.addEventListener("change", () => {
        localStorage.setItem("format", format.value);
        rows.format = format.value as Format;
        rows.redraw();
    });
    show(
        root,
        tools(topic, wish, partitions),
        h(
            "div",
            { class: "tools" },
            live(
                page,
                topic,
                wish,
                rows,
                (text) => {
                    progress.textContent = text;
                },
                failed,
            ),
            progress,
            format,
            saveButtons(
                exportOf(topic, () => rows.messages, signal),
                saving,
            ),
        ),
        saving,
        rows.element,
        below,
    );

    let scan: Scan | null = null,
        isStopped = false;
    const tell = (): void => {
        if (scan) {
            const found = wish.find ? ", " + number(scan.found) + " found" : "";
            progress.textContent =
                number(scan.seen) + " of " + plural(scan.total, "message") + " read" + found;
        }
    };
    const go = async (): Promise<void> => {
        isStopped = false;
        show(
            below,
            button("Stop", () => {
                isStopped = true;
            }),
        );
        try {
            if (!scan) {
                const only = wish.partition === "" ? null : Number(wish.partition);
                const parts = await ends(
                    topic,
                    only,
                    signal,
                    wish.from === "time" ? Number(wish.at) : undefined,
                );
                for (const part of parts) {
                    part.at = isBackwards ? part.end : start(part, wish);
                }
                scan = new Scan(topic, parts, isBackwards, wish.find, signal);
            }
            await scan.more(AT_A_TIME, (messages) => {
                rows.add(messages);
                tell();
                return !isStopped;
            });
            tell();
            show(
                below,
                scan.isDone
                    ? rows.messages.length > 0
                        ? null
                        : wish.find
                          ? empty(
                                "Nothing found",
                                "No message has \u201c",
                                written(wish.find),
                                "\u201d in it.",
                            )
                          : empty(
                                "There are no messages here",
                                "Press Live to see new ones as they come.",
                            )
                    : button(isStopped ? "Go on" : "Show more", () => void go()),
            );
        } catch (error) {
            failed(error);
        }
    };
    await go();
}
