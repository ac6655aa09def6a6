// The first page: the health of the cluster, and what to do next.

import { ask, Failure, repeat } from "./ask";
import { bars, meter } from "./chart";
import { Child, h, show, written } from "./dom";
import { bytes, clock, number, plural, short } from "./format";
import { together } from "./history";
import { empty } from "./list";
import { balanceButton, Node, state } from "./nodes";
import { address, header, Page, problem } from "./page";
import { mayCreateTopics } from "./rights";
import { Name } from "./topics";

/** Topics and their partitions. */
type Counts = [number, number];

interface Check {
    check: string;
    state: "ok" | "note" | "bad";
    what: string;
    affected: number;
    next: string;
    commands: string[];
}

const LAGGING = 200; // groups whose lag is asked for at once
const CHARTED = 20; // the most topics for the chart: each costs a request
const CHARTED_PARTITIONS = 300;
const TITLES: { [check: string]: string } = {
    nodes: "Nodes",
    controller: "Controller",
    voters: "Voters",
    offline: "Partitions without a leader",
    "under-min-isr": "Partitions that refuse writes",
    "under-replicated": "Replicas",
    reassigning: "Moves",
    disks: "Disks",
    lag: "Lag",
    "group-progress": "Progress of groups",
    "group-retention": "Unread records and retention",
    "group-rebalances": "Rebalances",
    level: "Release",
    load: "Load",
    clocks: "Clocks",
    "cluster-size": "Size of the cluster",
    "disk-growth": "Growth of the logs",
    "log-directories": "Log directories",
    certificates: "Certificates",
    tokens: "Tokens",
    clients: "Clients",
    copies: "Copies",
    "spare-replicas": "Spare replicas",
    "disk-writes": "Writes to the disks",
    reports: "Reports of the nodes",
};

function titleOf({ check }: Check): string {
    return TITLES[check] ?? check.charAt(0).toUpperCase() + check.slice(1);
}

function verdict(checks: Check[]): HTMLElement {
    const bad = checks.filter((check) => check.state === "bad");
    // The note "reports" is permanent for a user without rights on the cluster.
    const notes = checks.filter(({ check, state }) => state === "note" && check !== "reports");
    return h(
        "section",
        { class: "verdict " + (bad.length ? "bad" : "good") },
        h("h2", null, bad.length ? "Not healthy" : "Healthy"),
        bad.length + notes.length === 0 ? h("p", null, "Nothing needs your attention.") : null,
        [...bad, ...notes].map((check) =>
            h(
                "div",
                { class: "finding " + check.state },
                h("strong", null, titleOf(check)),
                " ",
                written(check.what),
                check.next ? h("p", { class: "next" }, "Next: ", written(check.next)) : null,
                check.commands.some((line) => line.startsWith("chronikctl balance")) &&
                    h("p", null, balanceButton()),
            ),
        ),
    );
}

/** The verdict while the cluster does not answer. */
function lastVerdict(checks: Check[], time: number): HTMLElement {
    const was = checks.some((check) => check.state === "bad") ? "Was not healthy" : "Was healthy";
    return h("section", { class: "verdict unknown" }, h("h2", null, `${was} at ${clock(time)}`));
}

function allChecks(checks: Check[]): HTMLElement {
    const marks = { ok: "\u2713", note: "i", bad: "!" };
    return h(
        "details",
        { class: "checks" },
        h("summary", null, plural(checks.length, "check")),
        checks.map((check) =>
            h(
                "div",
                { class: check.state },
                h("span", { class: "mark " + check.state }, marks[check.state]),
                h("strong", null, titleOf(check)),
                " ",
                written(check.what),
            ),
        ),
    );
}

function tile(title: string, value: string, more: string, href: string): HTMLElement {
    return h(
        "a",
        { class: "tile", href },
        h("span", null, title),
        h("strong", null, value),
        h("small", null, more),
    );
}

/** `groups` null: not known yet. */
function tiles(counts: Counts, nodes: Node[], groups: [number, string] | null): HTMLElement {
    const online = nodes.filter((node) => node.state !== "offline").length;
    const total = nodes.reduce((sum, node) => sum + (node.total_bytes ?? 0), 0);
    const free = nodes.reduce((sum, node) => sum + (node.free_bytes ?? 0), 0);
    return h(
        "section",
        { class: "tiles" },
        tile("Topics", number(counts[0]), plural(counts[1], "partition"), address("topics")),
        tile(
            "Nodes",
            number(nodes.length),
            online === nodes.length ? "all online" : online + " online",
            address("nodes"),
        ),
        tile("Groups", number(groups?.[0]), groups?.[1] ?? "", address("groups")),
        total > 0
            ? tile(
                  "Disk in use",
                  Math.round(100 * (1 - free / total)) + "\u00a0%",
                  bytes(free) + " free",
                  address("nodes"),
              )
            : null,
    );
}

function disks(nodes: Node[]): HTMLElement {
    return h(
        "section",
        { class: "card" },
        h("h2", null, "Nodes"),
        nodes.map((node) => {
            const used = node.total_bytes ? 1 - (node.free_bytes ?? 0) / node.total_bytes : null;
            return h(
                "a",
                { class: "disk", href: address("nodes") },
                h("strong", null, String(node.id)),
                state(node.state),
                used === null
                    ? h("span")
                    : meter(used, used > 0.95 ? "bad" : used > 0.85 ? "note" : ""),
                h("span", { class: "number" }, used === null ? "" : Math.round(used * 100) + " %"),
                h("span", { class: "dim" }, plural(node.leaders, "leader")),
            );
        }),
    );
}

interface Lag {
    group: string;
    lag: number | null;
    verdict: string | null;
    warning: string | null;
}

/** A group without a commit lags only if records are waiting for it, which is a warning. */
function isLagging({ verdict, warning }: Lag): boolean {
    return Boolean(warning) || ![null, "current", "never-committed"].includes(verdict);
}

function ranked(page: string, name: string, value: number | null, most: number): HTMLElement {
    return h(
        "a",
        { class: "lag", href: address(page, name) },
        written(name),
        meter((value ?? 0) / most),
        h("span", { class: "number" }, value === null ? "unknown" : short(value)),
    );
}

/** The groups with a warning, and then those that are furthest behind. */
function lags(groups: Lag[]): HTMLElement {
    const worst = groups
        .filter(isLagging)
        .sort((a, b) => Number(!a.warning) - Number(!b.warning) || (b.lag ?? 0) - (a.lag ?? 0))
        .slice(0, 5);
    const most = Math.max(1, ...worst.map((group) => group.lag ?? 0));
    const unknown = groups.filter((group) => group.lag === null && !isLagging(group)).length;
    return h(
        "section",
        { class: "card" },
        h("h2", null, "Groups that lag"),
        worst.map((group) => ranked("groups", group.group, group.lag, most)),
        unknown > 0
            ? h("p", { class: "dim" }, `The lag of ${plural(unknown, "group")} is unknown.`)
            : worst.length === 0 && h("p", { class: "dim" }, "No group lags."),
    );
}

interface Traffic {
    topic: string;
    records_s: number | null;
}

/** In place of the chart, for clusters with too many topics for one. */
async function busiest(signal: AbortSignal): Promise<Child> {
    const rows = (await ask<Traffic>(["topic", "traffic"], signal))
        .filter((row) => row.records_s)
        .sort((a, b) => (b.records_s ?? 0) - (a.records_s ?? 0))
        .slice(0, 10);
    const most = Math.max(...rows.map((row) => row.records_s ?? 0));
    return [
        h("h2", null, "Busiest topics, in messages a second"),
        rows.length === 0 && h("p", { class: "dim" }, "No topic is being written."),
        rows.map((row) => ranked("topics", row.topic, row.records_s ?? 0, most)),
    ];
}

export function overview({ root, signal }: Page): void {
    const health = h("div"),
        counts = h("div"),
        chart = h("div", { class: "card" }),
        nodesCard = h("div"),
        lagCard = h("div"),
        wrong = h("div");
    show(
        root,
        header("Overview"),
        wrong,
        health,
        counts,
        h("div", { class: "halves" }, chart, h("div", null, nodesCard, lagCard)),
    );
    let checks: Check[] = [],
        checkedAt = 0;
    const failed = (error: Failure): void => {
        show(wrong, problem(error));
        show(health, checkedAt > 0 && lastVerdict(checks, checkedAt));
    };
    let size: Counts | null = null, // all three: not known yet
        nodes: Node[] | null = null,
        readers: [number, string] | null = null;
    const drawTiles = (): void => show(counts, size && nodes && tiles(size, nodes, readers));

    repeat(
        5000,
        signal,
        async () => {
            const rows = await ask<Check | Node | Counts>(["overview"], signal);
            checks = rows.filter((row): row is Check => "check" in row);
            checkedAt = Date.now();
            const partitionsBefore = size?.[1];
            nodes = rows.filter((row): row is Node => "leaders" in row);
            size = rows[rows.length - 1] as Counts;
            show(wrong);
            show(health, verdict(checks), allChecks(checks));
            drawTiles();
            show(nodesCard, disks(nodes));
            if (size[1] !== partitionsBefore) {
                drawChart();
            }
        },
        failed,
    );

    repeat(
        15000,
        signal,
        async () => {
            const groups = await ask<string[]>(["groups"], signal);
            const isSmall = groups.length > 0 && groups.length <= LAGGING;
            const found = isSmall ? await ask<Lag>(["group", "list"], signal) : [];
            const late = found.filter(isLagging).length;
            const none = found.some((group) => group.lag === null) ? "" : "none with lag";
            readers = [groups.length, late > 0 ? late + " with lag" : isSmall ? none : ""];
            show(lagCard, isSmall ? lags(found) : null);
            drawTiles();
        },
        () => {}, // the verdict says what is wrong
    );

    const drawChart = repeat(
        30000,
        signal,
        async () => {
            if (size === null) {
                return;
            }
            if (size[0] > CHARTED || size[1] > CHARTED_PARTITIONS) {
                show(chart, await busiest(signal));
                return;
            }
            const names = (await ask<Name>(["names"], signal)).filter((name) => !name[5]);
            const samples = await together(
                names.map((name) => name[0]),
                3600e3,
                signal,
            );
            const hasAny = samples.some((sample) => sample.value > 0);
            show(
                chart,
                h("h2", null, "Messages in the last hour"),
                size[0] === 0
                    ? empty(
                          "There are no topics yet",
                          mayCreateTopics() && [
                              "Create the first one on the page Topics: ",
                              h("a", { href: address("topics") }, "go there"),
                              ".",
                          ],
                      )
                    : !hasAny
                      ? h("p", { class: "dim" }, "No topic has got any.")
                      : bars("Messages in the last hour", samples, "messages"),
            );
        },
        () => {}, // the verdict says what is wrong
    );
}
