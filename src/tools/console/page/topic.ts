// A topic: how much comes in, its messages, partitions, groups and settings.

import { ask, Failure, repeat } from "./ask";
import { change } from "./change";
import { bars, meter } from "./chart";
import { button, Child, h, show, written } from "./dom";
import { bytes, number, plural } from "./format";
import { messages as history, SPANS } from "./history";
import { state, verdicts } from "./groups";
import { Column, empty, List, numbers, table } from "./list";
import { messages } from "./messages";
import { address, badge, header, more, Page, problem, Tab, tabs, withQuery } from "./page";
import { May, mayOnCluster, notAllowed, rightsOn } from "./rights";
import { send } from "./send";
import { settings } from "./settings";
import { Topic } from "./topics";

interface Partition {
    partition: number;
    leader: number | null;
    replicas: number[];
    isr: number[];
    start: number | null;
    end: number | null;
    size_bytes: number | null;
    offline: number[];
}

const CHARTED_PARTITIONS = 256;

function partitions(topic: string, signal: AbortSignal, root: HTMLElement): void {
    const wrong = h("div");
    let largest = 1;
    const list = new List<Partition>({
        label: "Partitions",
        key: (p) => String(p.partition),
        signal,
        columns: [
            {
                title: "Partition",
                kind: "name titled",
                cell: (p) => p.partition,
                order: (p) => p.partition,
            },
            {
                title: "Leader",
                kind: "number",
                cell: (p) => p.leader ?? "none",
                order: (p) => p.leader,
            },
            { title: "Replicas", kind: "minor", cell: (p) => p.replicas.join(", ") },
            {
                title: "Health",
                kind: "state",
                cell: (p) =>
                    p.isr.length === p.replicas.length
                        ? badge("in sync", "good")
                        : badge("only " + (p.isr.join(", ") || "none"), "bad"),
            },
            numbers("First offset", (p) => p.start, number, { kind: "number minor" }),
            numbers("End", (p) => p.end),
            numbers("Size", (p) => p.size_bytes, bytes),
            {
                title: "Share",
                kind: "minor",
                cell: (p) => meter((p.size_bytes ?? 0) / largest),
                order: (p) => p.size_bytes,
            },
        ],
    });
    show(root, wrong, list.element);
    repeat(
        5000,
        signal,
        async () => {
            const rows = await ask<Partition>(["topic", "describe", "--", topic], signal);
            largest = Math.max(1, ...rows.map((row) => row.size_bytes ?? 0));
            show(wrong);
            list.set(rows);
        },
        (error) => show(wrong, problem(error)),
    );
}

// group, state, lag, verdict, warning
type Reader = [string, string, number | null, string | null, string | null];

function readers(topic: string, signal: AbortSignal, root: HTMLElement): void {
    repeat(
        15000,
        signal,
        async () => {
            const rows = await ask<Reader>(["readers", topic], signal);
            const link = (group: string): HTMLElement =>
                h("a", { href: address("groups", group) }, written(group));
            const columns: Column<Reader>[] = [
                { title: "Group", kind: "name", cell: (row) => link(row[0]) },
                { title: "State", cell: (row) => state(row[1]) },
                numbers("Lag", (row) => row[2]),
                verdicts((row) => [row[3], row[4]]),
            ];
            const none = empty("No group reads this topic", "None has its partitions or offsets.");
            show(root, rows.length > 0 ? table("Readers", columns, rows) : none);
        },
        (error) => show(root, problem(error)),
    );
}

/** Bars, and the time that they are about. */
function activity(topic: string, signal: AbortSignal): HTMLElement {
    const root = h("section", { class: "card slim" }),
        drawing = h("div", { class: "drawing" });
    let span = "1 h";
    const choice = h("div", { class: "choice", role: "group", "aria-label": "Time" });
    const choose = (): void =>
        show(
            choice,
            Object.keys(SPANS).map((name) =>
                button(
                    name,
                    () => {
                        span = name;
                        choose();
                        again();
                    },
                    { "aria-pressed": String(name === span) },
                ),
            ),
        );
    const again = repeat(
        30000,
        signal,
        async () => {
            const samples = await history(topic, SPANS[span], signal);
            const sum = samples.reduce((all, sample) => all + sample.value, 0);
            show(
                drawing,
                sum > 0
                    ? bars("Messages", samples, "messages", (time) => {
                          const query = { from: "time", at: String(time) };
                          location.hash = withQuery(address("topics", topic, "messages"), query);
                      })
                    : h("p", { class: "dim" }, "No messages in this time."),
            );
        },
        (error) => show(drawing, problem(error)),
    );
    choose();
    show(root, h("header", null, h("h2", null, "New messages"), choice), drawing);
    return root;
}

function actions(topic: string, facts: Topic, may: May): Child {
    const grow = (): void =>
        change({
            title: "Add partitions to " + topic,
            doing: "Add partitions",
            plan: true,
            yes: true,
            text:
                "Their number cannot be reduced again, and keys may go to other partitions " +
                "afterwards.",
            fields: [
                {
                    name: "n",
                    label: "New number",
                    kind: "number",
                    value: String(facts.partitions + 1),
                },
            ],
            words: (v) => ["topic", "grow", "-p", v.n, "--", topic],
        });
    const trim = (): void =>
        change({
            title: "Delete old messages of " + topic,
            doing: "Delete messages",
            plan: true,
            yes: true,
            danger: topic,
            fields: [
                {
                    name: "before",
                    label: "Those before",
                    kind: "position",
                    value: "-7d",
                    hint: "-7d, 2026-12-20 10:00, PARTITION=OFFSET, or latest for all.",
                },
            ],
            words: (v) => ["topic", "trim", "--before", v.before, "--", topic],
        });
    const remove = (): void =>
        change({
            title: "Delete " + topic,
            doing: "Delete topic",
            plan: true,
            yes: true,
            danger: topic,
            words: () => ["topic", "delete", "--", topic],
            done: () => {
                location.hash = address("topics");
            },
        });
    return [
        may("write") && button("Write message", () => void send(topic), { "data-key": "w" }),
        more(
            may("alter") && button("Add partitions\u2026", grow),
            may("delete") && button("Delete old messages\u2026", trim, { class: "danger" }),
            (may("delete") || mayOnCluster("delete")) &&
                button("Delete topic\u2026", remove, { class: "danger" }),
        ),
    ];
}

/** Returns the tabs that the user may see, and the content of the tab in the address. */
function parts(page: Page, found: Topic, may: May): Child {
    const { path, signal } = page;
    const [name, tab = may("read") ? "messages" : "partitions"] = path;
    const body = h("div");
    const titles: Tab[] = [
        ["Messages", address("topics", name), may("read")],
        ["Partitions", address("topics", name, "partitions"), true],
        ["Groups", address("topics", name, "groups"), true],
        ["Settings", address("topics", name, "settings"), may("describe-configs")],
    ];
    const [here, , isAllowed] = titles.find(([title]) => title.toLowerCase() === tab) ?? titles[0];
    if (!isAllowed) {
        const operation = here === "Settings" ? "DescribeConfigs" : "Read";
        show(body, notAllowed(operation + " on the topic"));
    } else if (here === "Partitions") {
        partitions(name, signal, body);
    } else if (here === "Groups") {
        readers(name, signal, body);
    } else if (here === "Settings") {
        settings(["--topic", name], may("alter-configs"), signal, body);
    } else {
        void messages(page, name, found.partitions, body);
    }
    return [tabs("Topic", titles, here), body];
}

export function topic(page: Page): void {
    const { root, path, signal } = page;
    const [name] = path;
    const facts = h("p", { class: "facts" }),
        body = h("div"),
        buttons = h("span");
    const chart = h("div");
    let isShown = false;

    document.title = name + " \u00b7 chronik";
    show(
        root,
        header(
            [h("a", { href: address("topics"), class: "up" }, "Topics"), written(name)],
            buttons,
        ),
        facts,
        chart,
        body,
    );
    repeat(
        10000,
        signal,
        async () => {
            const [found] = await ask<Topic>(["topic", "list", "--internal", "--", name], signal);
            show(
                facts,
                plural(found.partitions, "partition"),
                " \u00b7 ",
                plural(found.replicas, "replica"),
                " \u00b7 ",
                found.records ? "up to " : "", // markers and compacted records take offsets, too
                found.records === null ? "\u2013 messages" : plural(found.records, "message"),
                " \u00b7 ",
                bytes(found.size_bytes),
                " \u00b7 clean up: ",
                found.cleanup ?? "\u2013",
            );
            if (isShown) {
                return;
            }
            const may = await rightsOn("topic", name, signal);
            isShown = true;
            show(buttons, actions(name, found, may));
            if (found.partitions <= CHARTED_PARTITIONS) {
                show(chart, activity(name, signal));
            }
            show(body, parts(page, found, may));
        },
        (error: Failure) => {
            if (!isShown) {
                show(body, problem(error));
            }
        },
    );
}
