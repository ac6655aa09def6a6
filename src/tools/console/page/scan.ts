// Reads messages between offsets that are known beforehand, so it always ends, and always knows how
// much it has seen.

import { act, ask, Failure } from "./ask";

/** Text, null, or bytes in hexadecimal; those with `json` if the registry has their schema. */
export type Data = string | null | { x: string; json?: string; cut?: boolean };

export interface Message {
    p: number; // partition
    o: number; // offset
    t: number; // time
    s: number; // bytes of the value
    txn?: "aborted" | "pending"; // absent: committed, or not part of a transaction
    k: Data;
    v: Data;
    h: [string, Data][];
}

interface Reached {
    part: number;
    next: number;
    end: number;
    error: string | null;
    times?: [number, number]; // of the first and the last record that were read
}

export interface Part {
    partition: number;
    start: number; // offsets of the log
    end: number;
    at: number; // forwards: what comes next; backwards: all from here on was read
    live: boolean;
}

const WINDOW_MAX = 2e5; // offsets
const ROWS = 1000;
const ATTEMPTS = 3;
const CUT_BYTES = 2048 - 3; // READ_SHOWN of read.c, less an incomplete character
const CUT_HEADERS = 100; // READ_HEADERS of read.c
const RETRY_MS = 1000;

/** Where each partition begins and ends. */
export async function ends(
    topic: string,
    only: number | null,
    signal: AbortSignal,
    time?: number,
): Promise<Part[]> {
    const times = time === undefined ? [-2, -1] : [-2, -1, time];
    const rows = await ask<[number, (number | null)[]]>(["times", topic, ...times], signal);
    const [starts, lasts, found] = rows.map((row) => row[1]);
    return lasts
        .map((end, partition) => ({
            partition,
            start: starts[partition] ?? 0,
            end: end ?? 0,
            live: end !== null,
            at: found
                ? (found[partition] ?? -1) < 0
                    ? (end ?? 0)
                    : (found[partition] as number)
                : (end ?? 0),
        }))
        .filter((part) => part.live && (only === null || part.partition === only));
}

/** Returns the message with its complete key, value and headers. */
export async function complete(
    topic: string,
    message: Message,
    signal?: AbortSignal,
): Promise<Message> {
    const { p, o } = message;
    // A query whose time is over before its first fetch returns without having advanced.
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
        signal?.throwIfAborted();
        const words = ["read", topic, `${p}:${o}-${o + 1}`, "whole=1"];
        const [row] = await act<Message | Reached>(words);
        if ("o" in row) {
            return row;
        }
        if (row.error || row.next > o) {
            throw new Failure(`Partition ${p}, offset ${o}: ${row.error ?? "it was deleted"}`);
        }
    }
    throw new Failure("The cluster does not send these messages.");
}

/** Returns true if a part of the message is long enough to have been truncated for a list. */
export function mayBeCut(message: Message): boolean {
    if (message.h.length >= CUT_HEADERS) {
        return true;
    }
    return [message.k, message.v, ...message.h.flat()].some((data) =>
        typeof data === "string"
            ? new TextEncoder().encode(data).length >= CUT_BYTES
            : data !== null && (data.cut ?? data.x.length / 2 >= CUT_BYTES),
    );
}

/** The state of a scan in one partition. A rank is a time that is negated in a backward scan. */
interface Cursor {
    part: Part;
    window: number; // offsets of the next read
    rank: number; // of the record at which the scan stands
}

/** The part of a partition that is being read. */
interface Range {
    cursor: Cursor;
    from: number;
    next: number;
    to: number;
    rank?: number; // of the record that is farthest in the direction of the scan
    messages: Message[];
}

/** Merges the partitions by time: a message is shown only when every partition has been read up to
 * its time, so that a list has no gaps. */
export class Scan {
    seen = 0; // offsets that have been read
    found = 0;
    readonly total: number; // offsets from here to the end
    private cursors: Cursor[]; // of the partitions that have unread offsets
    private held: [number, Message][] = []; // sorted by rank

    constructor(
        readonly topic: string,
        parts: Part[],
        readonly isBackwards: boolean,
        readonly find: string,
        private readonly signal: AbortSignal,
    ) {
        this.total = parts.reduce((sum, part) => sum + this.left(part), 0);
        this.cursors = parts
            .filter((part) => this.left(part) > 0)
            .map((part) => ({ part, window: 0, rank: -Infinity }));
    }

    get isDone(): boolean {
        return this.cursors.length === 0;
    }

    private left(part: Part): number {
        return Math.max(0, this.isBackwards ? part.at - part.start : part.end - part.at);
    }

    private range(cursor: Cursor): Range {
        const length = Math.min(cursor.window, this.left(cursor.part));
        const from = cursor.part.at - (this.isBackwards ? length : 0);
        return { cursor, from, next: from, to: from + length, messages: [] };
    }

    private release(limit: number): Message[] {
        const later = this.held.findIndex(([rank]) => rank > limit);
        return this.held.splice(0, later < 0 ? Infinity : later).map(([, message]) => message);
    }

    /** Reads until `took` has got that many further messages, returns false, or has got all. A
     * search that is stopped shows all its matches. */
    async more(wanted: number, took: (messages: Message[]) => boolean): Promise<void> {
        if (!(await this.merge(wanted, took)) && this.find) {
            took(this.release(Infinity));
        }
    }

    private async merge(wanted: number, took: (messages: Message[]) => boolean): Promise<boolean> {
        const first = Math.ceil(wanted / this.cursors.length) * (this.find ? 50 : 1);
        this.cursors.forEach((cursor) => (cursor.window ||= first));
        for (let missing = wanted; missing > 0 && !this.isDone && !this.signal.aborted; ) {
            const goal = this.held[missing - 1]?.[0] ?? Infinity;
            const ranges = this.cursors.filter(({ rank }) => rank < goal).map(this.range, this);
            if (!(await this.read(ranges, () => took([])))) {
                return false;
            }
            ranges.forEach((range) => this.advance(range, wanted));
            this.held.sort(([a], [b]) => a - b);
            this.cursors = this.cursors.filter(({ part }) => this.left(part) > 0);
            const ready = this.release(Math.min(...this.cursors.map(({ rank }) => rank)));
            missing -= ready.length;
            if (!took(ready)) {
                return false;
            }
        }
        return true;
    }

    /** A message whose timestamp is out of order is shown no later than its neighbours. */
    private advance({ cursor, from, next, rank, messages }: Range, wanted: number): void {
        cursor.part.at = this.isBackwards ? from : next;
        cursor.rank = rank ?? cursor.rank;
        if (messages.length < wanted / 4) {
            cursor.window = Math.min(WINDOW_MAX, 4 * cursor.window);
        }
        this.found += messages.length;
        for (const message of messages) {
            const own = this.isBackwards ? -message.t : message.t;
            this.held.push([Math.min(own, cursor.rank), message]);
        }
    }

    /** Sends one query for the rest of the ranges, and returns the number of offsets read. */
    private async step(ranges: Map<number, Range>): Promise<number> {
        const words = [...ranges]
            .filter(([, { next, to }]) => next < to)
            .map(([partition, { next, to }]) => `${partition}:${next}-${to}`);
        const options = ["rows=" + ROWS, ...(this.find ? ["find=" + this.find] : [])];
        const query = ["read", this.topic, ...words, ...options];
        let came = 0;
        for (const row of await ask<Message | Reached>(query, this.signal)) {
            const range = ranges.get("o" in row ? row.p : row.part)!;
            if ("o" in row) {
                range.messages.push(row);
            } else if (row.error) {
                throw new Failure(`Partition ${row.part}: ${row.error}`);
            } else {
                came += row.next - range.next;
                range.next = row.next;
                if (row.times) {
                    range.rank = this.isBackwards ? (range.rank ?? -row.times[0]) : row.times[1];
                }
            }
        }
        return came;
    }

    /** Returns false if it was stopped. The ranges are then read again. */
    private async read(ranges: Range[], goesOn: () => boolean): Promise<boolean> {
        const byPartition = new Map(ranges.map((range) => [range.cursor.part.partition, range]));
        const before = this.seen;
        while (ranges.some(({ next, to }) => next < to)) {
            if (this.seen > before && !goesOn()) {
                this.seen = before;
                return false;
            }
            const came = await this.step(byPartition);
            if (came === 0) {
                throw new Failure("The cluster does not send these messages.");
            }
            this.seen += came;
        }
        return true;
    }
}

/** New messages as they come, until the signal. Where they come faster than they can be read,
 * `skipped` gets how many were left out. */
export async function follow(
    topic: string,
    parts: Part[],
    find: string,
    signal: AbortSignal,
    took: (messages: Message[], skipped: number) => void,
): Promise<void> {
    const BEHIND_MAX = 2000;
    while (!signal.aborted) {
        let skipped = 0;
        const words = parts.map((part) => `${part.partition}:${part.at}-`);
        const rows = await ask<Message | Reached>(
            ["read", topic, ...words, "wait=800", ...(find ? ["find=" + find] : [])],
            signal,
        );
        const errors = rows.flatMap((row) => ("part" in row && row.error) || []);
        if (errors.includes("TOPIC_AUTHORIZATION_FAILED")) {
            throw new Failure("You may not read this topic.");
        }
        if (errors.length === parts.length) {
            await new Promise((resume) => setTimeout(resume, RETRY_MS)); // errors come at once
        }
        for (const part of parts) {
            const row = rows.find((r): r is Reached => "part" in r && r.part === part.partition);
            if (!row || row.error === "OFFSET_OUT_OF_RANGE") {
                part.at = (await ends(topic, part.partition, signal))[0]?.end ?? part.at;
                continue;
            }
            const behind = row.end - row.next;
            skipped += !find && behind > BEHIND_MAX ? behind - BEHIND_MAX / 10 : 0;
            part.at = !find && behind > BEHIND_MAX ? row.end - BEHIND_MAX / 10 : row.next;
        }
        took(
            rows.filter((row): row is Message => "o" in row),
            skipped,
        );
    }
}
