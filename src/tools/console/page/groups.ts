// Groups of every kind, with their members and lag. Lag is fetched for the groups in sight, and
// remembered for an hour.

import { ask, askEach, Failure, repeat } from "./ask";
import { browse } from "./browse";
import { Change, change, prefilled, Row } from "./change";
import { line, meter, spark } from "./chart";
import { button, Child, h, show, written } from "./dom";
import { number, plural, short, span } from "./format";
import { keptLink, LIVE } from "./kept";
import { Column, empty, List, numbers, table, texts } from "./list";
import { address, badge, header, Page, problem, withQuery } from "./page";
import { queue } from "./queue";
import { May, rightsOn } from "./rights";
import { growth, note, samples } from "./samples";

type Group = [string, string, string]; // id, state, type
type Verdict = [string | null, string | null]; // the verdict, and what needs attention
type Lag = [string, number | null, number, ...Verdict]; // id, lag, topics

/** A row of `chronikctl group describe`. */
interface Commit {
    group: string;
    topic: string;
    partition: number;
    committed: number | null;
    end: number | null;
    lag: number | null;
    behind_ms: number | null;
    client: string | null;
    host: string | null;
    member: string | null;
    verdict: string | null;
    warning: string | null;
    explanation: string | null;
    commands: string[] | null;
    rebalanced_ms: number | null; // these four concern the whole group
    rebalance_reason: string | null;
    departed_ms: number | null;
    departure_reason: string | null;
}

interface Member {
    member: string;
    client: string;
    host: string;
    epoch: number | null; // null in a classic group
    lag: number | null;
    assignment: string | null;
    target: string | null; // while it differs from the assignment
    standby: string | null; // of a streams group
}

/** A row of `chronikctl group list`. */
interface Summary {
    type: string;
    state: string;
    epoch: number | null;
    assignment_epoch: number | null;
    assignor: string | null;
    lag: number | null;
    warning: string | null;
    rebalances: number | null;
}

const FINDINGS_SHOWN = 5;

// The commands of a row. A group's id may resemble flags, and comes either before or after them.
const LOOK = /^chronikctl consume .*--offset (\d+) /;
const SEEK = /^chronikctl group seek(?:| [^]*) --topic \S+ --to (\w+)( --live)?/;

export function state(name: string): HTMLElement {
    const kinds: { [state: string]: string } = { stable: "good", empty: "", dead: "bad" };
    return badge(name || "not known", kinds[name.toLowerCase()] ?? "note");
}

/** Only a warning is coloured, because a quiet partition may rightly have no commit. */
export function verdicts<T>(of: (row: T) => Verdict | undefined): Column<T> {
    const cell = (row: T): Child => {
        const [verdict, warning] = of(row) ?? [null, null];
        return warning ? badge(warning, "bad") : h("span", { class: "dim" }, verdict || "\u2013");
    };
    const order = (row: T): string => (of(row)?.[1] ? "0" : "1") + (of(row)?.[0] ?? "");
    return { title: "Verdict", cell, order };
}

export function groups({ root, signal }: Page): void {
    const lags = new Map<string, Lag>(),
        body = h("div");
    show(root, header("Groups", keptLink()), body);
    browse<Group>(body, signal, {
        label: "Groups",
        one: "group",
        key: (group) => group[0],
        text: (group) => group[0],
        link: (group) => address("groups", group[0]),
        columns: [
            texts("Group", (group) => group[0], "name"),
            texts("Type", (group) => group[2], "minor"),
            numbers("Topics", (group) => lags.get(group[0])?.[2], number, { isDetail: true }),
            numbers("Lag", (group) => lags.get(group[0])?.[1], number, {
                hint: "Messages that the group has yet to read",
                isDetail: true,
            }),
            {
                title: "Trend",
                kind: "trend",
                cell: (group) => spark(samples("lag " + group[0])),
                order: (group) => growth("lag " + group[0]),
            },
            {
                ...verdicts<Group>((group) => lags.get(group[0])?.slice(3) as Verdict | undefined),
                isDetail: true,
            },
            {
                title: "State",
                kind: "state",
                cell: (group) => state(group[1]),
                order: (group) => group[1],
            },
        ],
        every: 15000,
        rows: async () =>
            (await ask<Group>(["groups"], signal)).sort((a, b) => (a[0] < b[0] ? -1 : 1)),
        nothing: (wanted) =>
            wanted
                ? empty("No group has such a name")
                : empty(
                      "There are no consumer groups yet",
                      "A group appears as soon as a consumer with a group id reads a topic.",
                  ),
        look: {
            every: 10000,
            at: async (rows) => {
                const names = rows.map((group) => group[0]);
                for (const row of await askEach<Lag>(["lags"], names, signal)) {
                    lags.set(row[0], row);
                    note("lag " + row[0], row[1]);
                }
            },
        },
    });
}

/** Columns that no member has a value for are left out. */
function memberTable(members: Member[]): HTMLElement {
    const has = (field: keyof Member): boolean => members.some((one) => (one[field] ?? "") !== "");
    const columns: (Column<Member> | false)[] = [
        texts("Client", (one) => one.client, "name"),
        texts("Host", (one) => one.host),
        has("epoch") && numbers("Epoch", (one) => one.epoch, number, { kind: "number minor" }),
        numbers("Lag", (one) => one.lag),
        texts("Assignment", (one) => one.assignment || "none"),
        has("target") && texts("Target", (one) => one.target ?? ""),
        has("standby") && texts("Standby", (one) => one.standby ?? ""),
        texts("Member", (one) => one.member, "minor"),
    ];
    return table("Members", columns.filter(Boolean) as Column<Member>[], members);
}

function summaryFacts({ type, state: name, epoch, assignment_epoch, assignor }: Summary): Child {
    const lagsBehind = assignment_epoch !== null && assignment_epoch !== epoch;
    return [
        state(name),
        ` ${type} group \u00b7 `,
        epoch === null ? "" : `epoch ${epoch} \u00b7 `,
        lagsBehind ? `assigned for epoch ${assignment_epoch} \u00b7 ` : "",
        assignor ? ["assignor ", written(assignor), " \u00b7 "] : "",
    ];
}

/** Escapes a group id, which commands would take for a pattern. */
function literally(name: string): string {
    return /[*?[]/.test(name) ? name.replace(/[*?[\]\\]/g, "\\$&") : name;
}

/** The command resolves its position anew. If the group has moved, a skip could become a rewind,
 * and a relative skip would pass other records than those of the preview. */
function recheckReset(previewed: Row[], current: Row[], { to }: { [name: string]: string }): void {
    const place = (row: Row): string => `${row.topic}-${row.partition}`;
    const rewinds = (row?: Row): boolean => Number(row?.then) < Number(row?.now);
    const shown = new Map(previewed.map((row) => [place(row), row]));
    for (const row of current) {
        const before = shown.get(place(row));
        if (/^\+\d+$/.test(to) ? row.now !== before?.now : rewinds(row) && !rewinds(before)) {
            throw new Failure(
                `The group's offset in ${place(row)} has moved since the preview. ` +
                    "Nothing was changed.",
            );
        }
    }
}

function reset(name: string): Change {
    return {
        title: "Reset the offsets of " + name,
        doing: "Reset offsets",
        plan: true,
        recheck: recheckReset,
        yes: true,
        fields: [
            {
                name: "to",
                label: "Resume at",
                kind: "position",
                hint: "earliest, latest, an offset, +1, -100, -1h or 2026-12-20 10:00.",
            },
            { name: "topic", label: "Topic", optional: true, hint: "Empty: all that it reads" },
            { name: "partition", label: "Partition", optional: true, hint: "Empty: all" },
            LIVE,
        ],
        words: (v) => {
            if (v.partition && !v.topic) {
                throw new Failure("Name the topic of that partition.");
            }
            const topic = v.topic + (v.partition && ":" + v.partition);
            const flags = [...(topic ? ["--topic", topic] : []), ...(v.live ? ["--live"] : [])];
            return ["group", "seek", "--to", v.to, ...flags, "--", literally(name)];
        },
    };
}

/** Explains a partition. The commands that look at a record or skip it become controls. */
function finding(row: Commit, may: May): HTMLElement {
    const { topic } = row,
        partition = String(row.partition);
    const step = (line: string): Child => {
        const [, at] = LOOK.exec(line) ?? [];
        const [, to, live] = SEEK.exec(line) ?? [];
        const seek = (): void =>
            change(prefilled(reset(row.group), { to, topic, partition, live }));
        if (at) {
            const query = { from: "offset", at, partition };
            const href = withQuery(address("topics", topic, "messages"), query);
            return h("a", { href }, "Look at the record");
        }
        return to
            ? may("read") && button(to === "earliest" ? "Read the rest" : "Skip the record", seek)
            : h("code", null, written(line));
    };
    return h(
        "div",
        { class: "finding" },
        h("p", { class: row.warning ? "note bad" : null }, written(row.explanation ?? "")),
        h("p", { class: "steps" }, row.commands?.map(step)),
    );
}

/** Says why the group is behind, and why it has rebalanced. */
function findings(commits: Commit[], summary: Summary | undefined, may: May): Child {
    const rows = commits
        .filter((row) => row.explanation && (row.warning || row.commands?.length))
        .sort((a, b) => Number(!a.warning) - Number(!b.warning));
    const event = (title: string, ms?: number | null, reason?: string | null): Child =>
        reason && h("p", { class: "finding" }, `${title}, ${span(ms ?? 0)} ago: `, written(reason));
    const [first] = commits as (Commit | undefined)[];
    const hidden = rows.length - FINDINGS_SHOWN;
    return [
        rows.slice(0, FINDINGS_SHOWN).map((row) => finding(row, may)),
        hidden > 0 && h("p", { class: "finding" }, "and " + plural(hidden, "further partition")),
        summary?.warning?.includes("rebalancing") &&
            h(
                "p",
                { class: "finding note bad" },
                `The group has rebalanced ${summary.rebalances} times in the last ten minutes.`,
            ),
        event("Last departure", first?.departed_ms, first?.departure_reason),
        first?.rebalance_reason !== first?.departure_reason &&
            event("Last rebalance", first?.rebalanced_ms, first?.rebalance_reason),
    ];
}

function actions(name: string, may: May): Child {
    const remove = (): void =>
        change({
            title: "Delete " + name,
            doing: "Delete group",
            plan: true,
            yes: true,
            danger: name,
            text: "Its members have to be stopped. All of its offsets are deleted.",
            words: () => ["group", "delete", "--", literally(name)],
            done: () => {
                location.hash = address("groups");
            },
        });
    return [
        may("read") && button("Reset offsets", () => change(reset(name)), { "data-key": "m" }),
        may("delete") && button("Delete", remove, { class: "danger" }),
    ];
}

export function group({ root, path, signal }: Page): void {
    const name = path[0];
    const facts = h("p", { class: "facts" }),
        wrong = h("div"),
        why = h("div", { class: "findings" }),
        readers = h("div", { class: "part" });
    const chart = h("section", { class: "card" });
    const noOffsets = h("div"),
        offsets = h("div"),
        shared = queue(name, literally(name), signal);
    const buttons = h("div", { class: "actions" });
    let worst = 1,
        may: May | undefined;
    const list = new List<Commit>({
        label: "Offsets",
        key: (commit) => commit.topic + " " + commit.partition,
        link: (commit) => address("topics", commit.topic),
        signal,
        columns: [
            texts("Topic", (commit) => commit.topic, "name"),
            numbers("Partition", (commit) => commit.partition, String),
            numbers("Committed", (commit) => commit.committed, number, { kind: "number minor" }),
            numbers("End", (commit) => commit.end, number, { kind: "number minor" }),
            numbers("Lag", (commit) => commit.lag),
            {
                title: "Behind",
                kind: "number",
                hint: "Age of the oldest unread message",
                cell: (commit) => (commit.behind_ms ? span(commit.behind_ms) : "\u2013"),
                order: (commit) => commit.behind_ms,
            },
            { ...verdicts<Commit>((commit) => [commit.verdict, commit.warning]), kind: "state" },
            {
                title: "Relative lag",
                kind: "minor",
                cell: (commit) => commit.lag !== null && meter(commit.lag / worst),
                order: (commit) => commit.lag,
            },
            {
                title: "Read by",
                kind: "last",
                cell: (commit) => written(commit.client ?? "no member", commit.client ? "" : "dim"),
            },
        ],
    });
    document.title = name + " \u00b7 chronik";
    show(
        root,
        header(
            [h("a", { href: address("groups"), class: "up" }, "Groups"), written(name)],
            buttons,
        ),
        facts,
        wrong,
        why,
        chart,
        offsets,
        readers,
    );
    repeat(
        5000,
        signal,
        async () => {
            if (!may) {
                may = await rightsOn("group", name, signal);
                show(buttons, actions(name, may));
            }
            const words = (verb: string): string[] => ["group", verb, "--", literally(name)];
            const [commits, members, [summary]] = await Promise.all([
                ask<Commit>(words("describe"), signal),
                ask<Member>(words("members"), signal),
                ask<Summary>(words("list"), signal),
            ]);
            const lag = summary?.lag ?? null;
            const history = note("lag " + name, lag);
            const behind = Math.max(0, ...commits.map((commit) => commit.behind_ms ?? 0));
            worst = Math.max(1, ...commits.map((commit) => commit.lag ?? 0));
            show(wrong);
            show(why, findings(commits, summary, may));
            show(
                facts,
                summary && summaryFacts(summary),
                plural(members.length, "member"),
                " \u00b7 lag ",
                lag === null ? "unknown" : number(lag),
                behind > 0 ? " \u00b7 behind by " + span(behind) : "",
            );
            show(
                chart,
                lag === null
                    ? h("h2", null, "Lag: ", h("strong", null, "unknown"))
                    : h("h2", null, "Lag: ", h("strong", null, short(lag)), " messages"),
                line("Lag", history, "messages") ??
                    h("p", { class: "dim" }, "The chart grows while this page is open."),
            );
            const isShare = summary?.type === "share";
            if (!offsets.contains(isShare ? shared.element : list.element)) {
                const title = h("h2", { class: "part" }, "Committed offsets");
                show(offsets, isShare ? shared.element : [title, list.element, noOffsets]);
            }
            list.element.hidden = commits.length === 0;
            show(noOffsets, commits.length === 0 && empty("The group has committed nothing yet"));
            list.set(commits);
            show(
                readers,
                h("h2", null, "Members"),
                members.length === 0
                    ? empty("No members", "The group has offsets, and no running consumer.")
                    : memberTable(members),
            );
            if (isShare) {
                await shared.refresh(may);
            }
        },
        (error: Failure) => show(wrong, problem(error)),
    );
}
