// How many messages topics got, in each part of a time that has passed: clusters keep no such
// numbers, but they know the offset that a topic had at a time.

import { ask } from "./ask";
import { Sample } from "./samples";

export const SPANS: { [name: string]: number } = {
    "1 h": 3600e3,
    "24 h": 86400e3,
    "7 d": 604800e3,
};
const PARTS = 30;

type Offsets = (number | null)[];
type Row = [number, Offsets];

// Offsets by time: what has passed does not change, so it is asked for once.
const known = new Map<string, Map<number, Offsets>>();

async function learn(topic: string, times: number[], signal: AbortSignal): Promise<Offsets[]> {
    const offsets = known.get(topic) ?? new Map<number, Offsets>();
    const missing = times.filter((time) => !offsets.has(time));
    const rows = await ask<Row>(["times", topic, -1, ...missing], signal);
    const end = rows[0][1];
    known.set(topic, offsets);
    for (const [time, found] of rows.slice(1)) {
        // -1: no record is as young, as of now
        offsets.set(
            time,
            found.map((offset, i) => (offset === -1 ? end[i] : offset)),
        );
    }
    for (const time of offsets.keys()) {
        if (time < times[0]) {
            offsets.delete(time);
        }
    }
    return [...times.map((time) => offsets.get(time) ?? []), end];
}

/** Messages in each thirtieth of the time up to now. */
export async function messages(
    topic: string,
    span: number,
    signal: AbortSignal,
): Promise<Sample[]> {
    const step = span / PARTS;
    const last = Math.floor(Date.now() / step) * step;
    const times = Array.from({ length: PARTS }, (_, i) => last - (PARTS - 1 - i) * step);
    const offsets = await learn(topic, times, signal);
    return times.map((time, i) => ({
        time,
        value: offsets[i].reduce(
            (sum: number, from, k) =>
                sum + Math.max(0, (offsets[i + 1][k] ?? 0) - (from ?? offsets[i + 1][k] ?? 0)),
            0,
        ),
    }));
}

/** The same for several, one after the other. */
export async function together(
    topics: string[],
    span: number,
    signal: AbortSignal,
): Promise<Sample[]> {
    let sum: Sample[] = [];
    for (const topic of topics) {
        const one = await messages(topic, span, signal);
        sum = one.map((sample, i) => ({ ...sample, value: sample.value + (sum[i]?.value ?? 0) }));
    }
    return sum;
}
