// Nodes, their disks, the metadata quorum, and reassignments.

import { ask, repeat } from "./ask";
import { change } from "./change";
import { meter } from "./chart";
import { button, Child, h, show, written } from "./dom";
import { bytes, number, plural, span } from "./format";
import { empty, numbers, table } from "./list";
import { badge, header, Page, problem } from "./page";
import { mayOnCluster } from "./rights";

export interface Node {
    id: number;
    rack: string | null;
    address: string | null;
    state: string;
    level: number | null;
    release: string | null;
    leaders: number;
    replicas: number;
    lacking: number;
    free_bytes: number | null;
    total_bytes: number | null;
}

interface Voter {
    id: number;
    role: string;
    lag: number | null;
    heard_ms: number | null;
    why: string | null;
}

interface Move {
    topic: string;
    partition: number;
    leader: number | null;
    replicas: number[];
    isr: number[];
    state: string;
}

export function state(name: string): HTMLElement {
    const kinds: { [state: string]: string } = {
        online: "good",
        offline: "bad",
        unreachable: "bad",
        "disk failed": "bad",
    };
    return badge(name === "resting" ? "cordoned" : name, kinds[name] ?? "note");
}

export function balanceButton(): Child {
    if (!mayOnCluster("describe", "alter")) {
        return null;
    }
    return button("Balance", () =>
        change({
            title: "Balance the cluster",
            doing: "Move replicas",
            text:
                "Moves replicas until each node has its share. That takes as long as the copies " +
                "do, and goes on if this dialog is closed.",
            plan: true,
            yes: true,
            words: () => ["balance"],
        }),
    );
}

function duties(node: Node, again: () => void): Child {
    const id = String(node.id);
    const duty = (command: string, label: string, text: string, yes = false): HTMLElement =>
        button(label, () =>
            change({
                title: `${label} node ${id}`,
                doing: label,
                text,
                plan: true,
                yes,
                words: () => [...command.split(" "), id],
                done: again,
            }),
        );
    const isCordoned = node.state === "resting" || node.state === "draining";
    const cordon = isCordoned
        ? duty("uncordon", "Uncordon", "The node leads partitions and gets replicas again.")
        : duty(
              "cordon",
              "Cordon",
              "For maintenance: it leads no partitions and gets no new " +
                  "replicas. Those that it has stay.",
          );
    const drain = duty("drain", "Drain", "Moves all of its replicas to other nodes.");
    const remove = duty(
        "node delete",
        "Delete",
        "For nodes that are drained, or lost for good. The id is never used again.",
        true,
    );
    return [
        mayOnCluster("describe", "alter-configs") && [cordon, drain],
        mayOnCluster("describe", "alter") && remove,
    ];
}

function card(node: Node, role: string, most: number, again: () => void): HTMLElement {
    const total = node.total_bytes ?? 0,
        used = total - (node.free_bytes ?? 0);
    const part = total > 0 ? used / total : 0;
    return h(
        "section",
        { class: "card node" },
        h(
            "header",
            null,
            h("h2", null, "Node " + node.id),
            state(node.state),
            role === "leader" ? badge("controller", "accent") : null,
        ),
        h(
            "p",
            { class: "dim" },
            written(node.address ?? "address not known"),
            node.rack ? [" \u00b7 rack ", written(node.rack)] : null,
            node.release ? [" \u00b7 release ", written(node.release)] : null,
        ),
        h(
            "dl",
            null,
            h("dt", null, "Disk"),
            h(
                "dd",
                null,
                total > 0
                    ? [
                          meter(part, part > 0.95 ? "bad" : part > 0.85 ? "note" : ""),
                          bytes(node.free_bytes) + " free of " + bytes(total),
                      ]
                    : "not known",
            ),
            h("dt", null, "Leads"),
            h("dd", null, meter(node.leaders / most), plural(node.leaders, "partition")),
            h("dt", null, "Stores"),
            h("dd", null, meter(node.replicas / most), plural(node.replicas, "partition")),
            node.lacking > 0
                ? [
                      h("dt", null, "Copies"),
                      h("dd", null, plural(node.lacking, "partition") + " that it lacks"),
                  ]
                : null,
        ),
        h("div", { class: "actions" }, duties(node, again)),
    );
}

function moves(rows: Move[]): HTMLElement {
    return h(
        "section",
        { class: "part" },
        h("h2", null, "Partitions that move, or are not in sync"),
        rows.length === 0
            ? empty("Every replica is in its place")
            : table<Move>(
                  "Moves",
                  [
                      {
                          title: "Partition",
                          kind: "name",
                          cell: (row) => written(row.topic + "-" + row.partition),
                      },
                      numbers("Leader", (row) => row.leader, String),
                      { title: "Replicas", cell: (row) => row.replicas.join(", ") },
                      { title: "In sync", cell: (row) => row.isr.join(", ") || "none" },
                      { title: "State", kind: "wide", cell: (row) => written(row.state) },
                  ],
                  rows.slice(0, 200),
              ),
        rows.length > 200 ? h("p", { class: "dim" }, number(rows.length - 200) + " more") : null,
    );
}

function quorum(voters: Voter[]): HTMLElement {
    return h(
        "section",
        { class: "part" },
        h("h2", null, "Metadata quorum"),
        table<Voter>(
            "Quorum",
            [
                numbers("Node", (row) => row.id, (id) => "Node " + id, { kind: "name" }),
                {
                    title: "Role",
                    cell: (row) => badge(row.role, row.role === "observer" ? "" : "accent"),
                },
                numbers("Lag", (row) => row.lag),
                numbers("Last contact", (row) => row.heard_ms, (ms) => span(ms) + " ago"),
                { title: "Why", kind: "wide", cell: (row) => written(row.why ?? "") },
            ],
            voters,
        ),
    );
}

export function nodes({ root, signal }: Page): void {
    const cards = h("div", { class: "cards" }),
        below = h("div"),
        wrong = h("div");
    show(root, header("Nodes", balanceButton()), wrong, cards, below);
    const again = repeat(
        5000,
        signal,
        async () => {
            const [all, rows, voters] = await Promise.all([
                ask<Node>(["node", "list"], signal),
                ask<Move>(["partition", "list"], signal),
                mayOnCluster("describe")
                    ? ask<Voter>(["cluster", "quorum"], signal).catch(() => [])
                    : [],
            ]);
            const most = Math.max(1, ...all.map((node) => node.replicas));
            const role = new Map(voters.map((voter) => [voter.id, voter.role]));
            show(wrong);
            if (!cards.contains(document.activeElement)) {
                // no button goes away under a finger
                show(
                    cards,
                    all.map((node) => card(node, role.get(node.id) ?? "", most, () => again())),
                );
            }
            show(below, moves(rows), voters.length > 0 ? quorum(voters) : null);
        },
        (error) => show(wrong, problem(error)),
    );
}
