// Mirrors of other clusters: the lag and the next step of each topic, and the source's groups.

import { ask } from "./ask";
import { browse } from "./browse";
import { h, show, written } from "./dom";
import { bytes, number, span } from "./format";
import { empty, List, numbers, texts } from "./list";
import { address, header, Page } from "./page";

/** Rows of `chronikctl mirror list`, `status` and `groups`. */
interface Mirror {
    mirror: string;
    state: string;
    source: string;
    problem: string | null;
}

interface Mirrored {
    topic: string;
    mirror: string;
    state: string;
    lag: number | null;
    behind_ms: number | null;
    rate_bytes_s: number | null;
    next: string;
}

interface Group {
    mirror: string;
    group: string;
    state: string;
    next: string;
}

function summary({ mirror, source, state, problem }: Mirror): HTMLElement {
    const text = `${mirror}, from ${source}: ${problem ?? state}`;
    return h("p", { class: problem ? "note bad" : "dim" }, written(text));
}

export function mirrors({ root, signal }: Page): void {
    const sources = h("div"),
        topics = h("div");
    const groups = new List<Group>({
        label: "Groups of the source",
        key: (one) => one.mirror + " " + one.group,
        signal,
        columns: [
            texts("Group", (one) => one.group, "name"),
            texts("State", (one) => one.state),
            texts("Next", (one) => one.next, "wide"),
        ],
    });
    const part = h("div", null, h("h2", { class: "part" }, "Groups of the source"), groups.element);
    part.hidden = true;
    show(root, header("Mirrors"), sources, topics, part);
    browse<Mirrored>(topics, signal, {
        label: "Mirrored topics",
        one: "topic",
        key: (one) => one.topic,
        text: (one) => `${one.topic} ${one.mirror} ${one.state}`,
        link: (one) => address("topics", one.topic),
        columns: [
            texts("Topic", (one) => one.topic, "name"),
            texts("State", (one) => one.state),
            numbers("Lag", (one) => one.lag, number, { hint: "Unknown without contact" }),
            numbers("Behind", (one) => one.behind_ms, span, { kind: "number minor" }),
            numbers("Per second", (one) => one.rate_bytes_s, bytes, { kind: "number minor" }),
            {
                title: "Next",
                kind: "wide minor",
                cell: (one) => h("span", { title: one.next }, written(one.next)),
            },
        ],
        every: 3000,
        rows: async () => {
            const all = await ask<Mirror>(["mirror", "list"], signal);
            let found: Group[] = [];
            for (const { mirror } of all) {
                const rows = await ask<Group>(["mirror", "groups", "--", mirror], signal);
                found = found.concat(rows.map((row) => ({ ...row, mirror })));
            }
            show(sources, all.map(summary));
            part.hidden = found.length === 0;
            groups.set(found);
            return ask<Mirrored>(["mirror", "status"], signal);
        },
        nothing: (wanted) => empty(wanted ? "Nothing fits the filter" : "No topic is mirrored"),
    });
}
