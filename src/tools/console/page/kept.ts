// Kept data: deleted topics, trimmed records and former offsets, which can be restored or dropped.

import { act } from "./ask";
import { browse } from "./browse";
import { change, Field, notes } from "./change";
import { button, Child, h, show } from "./dom";
import { bytes, span } from "./format";
import { empty, numbers, texts } from "./list";
import { address, header, Page } from "./page";
import { mayList, mayOnCluster } from "./rights";

/** A row of `chronikctl kept list`. */
interface Item {
    kind: "topic" | "records" | "offsets" | "replica" | "stray" | "objects";
    topic: string | null; // or a group
    size_bytes: number | null;
    age_ms: number | null;
    left_ms: number | null;
    id: string;
    why: string;
}

export const LIVE: Field = { name: "live", label: "Keep the consumers running", kind: "check" };

export function keptLink(): Child {
    return mayList("describe") && h("a", { href: address("topics") + "?kept" }, "Kept data");
}

function restore(item: Item, done: () => void): void {
    const name = item.topic ?? item.id;
    const hint =
        item.kind === "records"
            ? "Empty: the records return in the topic itself."
            : "Empty: the former name.";
    change({
        title: "Restore " + name,
        doing: "Restore",
        plan: true,
        result: true,
        fields: [
            item.kind === "offsets"
                ? LIVE
                : { name: "as", label: "New topic", optional: true, hint },
        ],
        words: (v) => {
            const flags = v.live ? ["--live"] : v.as ? ["--as", v.as] : [];
            return item.kind === "records" && !v.as
                ? ["kept", "restore", "--in-place", "--", name]
                : ["kept", "restore", ...flags, "--", item.id];
        },
        done,
    });
}

function drop(item: Item, done: () => void): void {
    const name = item.topic ?? item.id;
    change({
        title: "Drop the kept data of " + name,
        text: "This cannot be undone, and there may be no other copy.",
        doing: "Drop data",
        plan: true,
        yes: true,
        danger: name,
        words: () => ["kept", "drop", "--", item.id],
        done,
    });
}

export function kept({ root, signal }: Page): void {
    const body = h("div"),
        omissions = h("div", { class: "dim" });
    const buttons = (item: Item): Child => [
        item.kind !== "objects" && button("Restore", () => restore(item, again)),
        " ",
        mayOnCluster("alter") && button("Drop", () => drop(item, again), { class: "danger" }),
    ];
    show(root, header("Kept data"), omissions, body);
    const again: () => void = browse<Item>(body, signal, {
        label: "Kept data",
        one: "item",
        key: (item) => item.id,
        text: (item) => `${item.topic} ${item.kind}`,
        columns: [
            texts("Topic or group", (item) => item.topic ?? "\u2013", "name"),
            texts("Kind", (item) => item.kind),
            numbers("Size", (item) => item.size_bytes, bytes, { kind: "number minor" }),
            numbers("Age", (item) => item.age_ms, span, { kind: "number minor" }),
            numbers("Time left", (item) => item.left_ms, span),
            texts("Reason", (item) => item.why, "wide minor"),
            { title: "Actions", kind: "last", cell: buttons },
        ],
        every: 10000,
        rows: () => act<Item>(["kept", "list"], (said) => show(omissions, notes(said))),
        nothing: (wanted) =>
            wanted
                ? empty("No kept data has such a name")
                : empty(
                      "The running nodes keep nothing",
                      "Deleted topics, trimmed records and former offsets stay for a grace period.",
                  ),
    });
}
