// What numbers were in the last hour: noted whenever the page has shown one, kept by this tab.

import { storageName } from "./post";

export interface Sample {
    time: number;
    value: number;
}

const HOUR = 3600e3,
    STEP = 5e3,
    SERIES_MAX = 120;
const STORED = storageName("samples");
const all = new Map<string, Sample[]>();

export function restore(): void {
    for (const [name, samples] of JSON.parse(sessionStorage.getItem(STORED) ?? "[]")) {
        all.set(name, samples);
    }
    addEventListener("pagehide", () => {
        sessionStorage.setItem(STORED, JSON.stringify([...all]));
    });
}

export function forget(): void {
    all.clear();
    sessionStorage.removeItem(STORED);
}

/** An unknown value leaves no sample. */
export function note(name: string, value: number | null): Sample[] {
    const now = Date.now();
    const samples = (all.get(name) ?? []).filter((sample) => sample.time > now - HOUR);
    if (value === null) {
        return samples;
    }
    if (samples.length > 0 && samples[samples.length - 1].time > now - STEP) {
        samples.pop();
    }
    samples.push({ time: now, value });
    all.delete(name); // the oldest series is the one that was shown least recently
    all.set(name, samples);
    if (all.size > SERIES_MAX) {
        all.delete(all.keys().next().value as string);
    }
    return samples;
}

export function samples(name: string): Sample[] {
    return all.get(name) ?? [];
}

/** The last sample less the first one; null without samples. */
export function growth(name: string): number | null {
    const known = samples(name);
    return known.length > 0 ? known[known.length - 1].value - known[0].value : null;
}
