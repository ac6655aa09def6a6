// All topics: their names come with one request, everything else for the rows in sight only.

import { ask } from "./ask";
import { browse } from "./browse";
import { change } from "./change";
import { button, h, show } from "./dom";
import { bytes, number, short } from "./format";
import { kept, keptLink } from "./kept";
import { Column, empty, numbers, texts } from "./list";
import { mirrors } from "./mirrors";
import { address, badge, header, Page } from "./page";
import { mayCreateTopics, mayOnCluster } from "./rights";

/** topic, partitions, replicas, offline, under-replicated, internal */
export type Name = [string, number, number, number, number, number];

export interface Topic {
    topic: string;
    partitions: number;
    replicas: number;
    size_bytes: number | null;
    records: number | null;
    cleanup: string | null;
}

interface Measured extends Topic {
    time: number;
    rate: number | null; // messages a second since the measurement before
}

function measure(topic: Topic, before: Measured | undefined): Measured {
    const time = Date.now(),
        ms = time - (before?.time ?? 0);
    if (before && ms < 2000) {
        return before; // too soon for a rate
    }
    const added = Math.max(0, (topic.records ?? NaN) - (before?.records ?? NaN));
    return { ...topic, time, rate: ms < 60e3 && added >= 0 ? (added * 1000) / ms : null };
}

export function health([, , , offline, lacking]: Name): HTMLElement {
    return offline > 0
        ? badge(offline + " offline", "bad")
        : lacking > 0
          ? badge(lacking + " under-replicated", "note")
          : badge("ok", "good");
}

export function create(done: (name: string) => void): void {
    change({
        title: "Create a topic",
        doing: "Create topic",
        plan: true,
        fields: [
            { name: "name", label: "Name", hint: "Letters, digits, dots, dashes, underscores." },
            {
                name: "partitions",
                label: "Partitions",
                kind: "number",
                optional: true,
                hint: "Can grow later, never shrink. Empty: the cluster's default.",
            },
            {
                name: "replicas",
                label: "Replicas",
                kind: "number",
                optional: true,
                hint: "Copies on different nodes. Empty: the cluster's default.",
            },
            { name: "keeps", label: "Keep messages for", optional: true, hint: "7d, 12h \u2026" },
            {
                name: "cleanup",
                label: "Clean up",
                choices: [
                    ["", "Delete old messages"],
                    ["compact", "Keep the newest message of each key"],
                ],
                optional: true,
            },
        ],
        words: (v) => [
            "topic",
            "create",
            ...(v.partitions ? ["-p", v.partitions] : []),
            ...(v.replicas ? ["-r", v.replicas] : []),
            ...(v.keeps ? ["-s", "retention.ms=" + v.keeps] : []),
            ...(v.cleanup ? ["-s", "cleanup.policy=" + v.cleanup] : []),
            "--",
            v.name,
        ],
        done: (v) => done(v.name),
    });
}

function openMirrors(): void {
    location.hash = address("topics") + "?mirrors";
}

export function topics(page: Page): void {
    const { root, signal } = page;
    if (page.query.has("mirrors") || page.query.has("kept")) {
        (page.query.has("kept") ? kept : mirrors)(page);
        return;
    }
    const toMirrors = h("span");
    if (mayOnCluster("describe")) {
        ask(["mirror", "list"], signal).then(
            (rows) => show(toMirrors, rows.length > 0 && button("Mirrors", openMirrors)),
            () => {}, // Apache Kafka has none
        );
    }
    const details = new Map<string, Measured>(),
        body = h("div");
    const add = (): void => create((name) => (location.hash = address("topics", name)));
    const cells: Column<Name>[] = [
        texts("Topic", (name) => name[0], "name"),
        numbers("Partitions", (name) => name[1]),
        numbers("Replicas", (name) => name[2], number, { kind: "number minor" }),
        numbers("Messages", (name) => details.get(name[0])?.records, number, {
            hint: "Between first and last offset",
            isDetail: true,
        }),
        numbers("Per second", (name) => details.get(name[0])?.rate, short, {
            kind: "number minor",
            hint: "New messages, while you look",
            isDetail: true,
        }),
        numbers("Size", (name) => details.get(name[0])?.size_bytes, bytes, {
            hint: "Of one replica",
            isDetail: true,
        }),
        {
            ...texts("Clean up", (name) => details.get(name[0])?.cleanup ?? "\u2013", "minor"),
            isDetail: true,
        },
        {
            title: "Health",
            kind: "state",
            cell: health,
            order: (name) => -1e6 * name[3] - name[4],
        },
    ];
    show(
        root,
        header(
            "Topics",
            toMirrors,
            keptLink(),
            mayCreateTopics() && button("Create topic", add, { class: "main", "data-key": "c" }),
        ),
        body,
    );
    browse<Name>(body, signal, {
        label: "Topics",
        one: "topic",
        key: (name) => name[0],
        text: (name) => name[0],
        link: (name) => address("topics", name[0]),
        columns: cells,
        every: 15000,
        rows: async () =>
            (await ask<Name>(["names"], signal)).sort((a, b) => (a[0] < b[0] ? -1 : 1)),
        more: { title: "Internal", has: (name) => name[5] > 0 },
        nothing: (wanted) =>
            wanted
                ? empty("No topic has such a name", "The filter is \u201c", wanted, "\u201d.")
                : empty(
                      "There are no topics yet",
                      "Producers write into topics, consumers read them.",
                      mayCreateTopics() &&
                          h("p", null, button("Create topic", add, { class: "main" })),
                  ),
        look: {
            every: 5000,
            at: async (rows, isAll) => {
                const which = isAll ? ["--internal"] : ["--", ...rows.map((name) => name[0])];
                for (const topic of await ask<Topic>(["topic", "list", ...which], signal)) {
                    details.set(topic.topic, measure(topic, details.get(topic.topic)));
                }
            },
        },
    });
}
