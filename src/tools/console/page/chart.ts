// Charts: few lines, no grid, the numbers beside them as text.

import { h, svg } from "./dom";
import { clock, day, seconds, short } from "./format";
import { Sample } from "./samples";

const WIDTH = 600,
    HEIGHT = 100;

function frame(label: string, ...shapes: SVGElement[]): SVGElement {
    return svg(
        "svg",
        {
            viewBox: `0 0 ${WIDTH} ${HEIGHT}`,
            preserveAspectRatio: "none",
            role: "img",
            "aria-label": label,
        },
        shapes,
    );
}

/** The part that is in use, of a disk for example. */
export function meter(part: number, kind = ""): HTMLElement {
    const inner = h("span");
    inner.style.width = Math.max(0, Math.min(100, part * 100)) + "%";
    return h("span", { class: "meter " + kind, "aria-hidden": "true" }, inner);
}

/** A line for a row of a table. */
export function spark(samples: Sample[]): SVGElement | null {
    const first = samples[0],
        last = samples[samples.length - 1];
    const top = Math.max(1, ...samples.map((sample) => sample.value));
    if (samples.length < 2) {
        return null;
    }
    const points = samples.map((sample) => {
        const x = ((sample.time - first.time) / (last.time - first.time)) * 80;
        return x.toFixed(1) + "," + (19 - (sample.value / top) * 18).toFixed(1);
    });
    return svg(
        "svg",
        { viewBox: "0 0 80 20", class: "spark", "aria-hidden": "true" },
        svg("polyline", { points: points.join(" ") }),
    );
}

/** A chart with its largest value, and the time below it; pointing at it shows single values, and
 * pressing tells the time. */
function chart(
    drawing: SVGElement,
    samples: Sample[],
    unit: string,
    pressed?: (time: number) => void,
): HTMLElement {
    const first = samples[0].time,
        last = samples[samples.length - 1].time;
    const format =
        last - first > 20 * 3600e3 ? day : last - first > 5 * 60e3 ? clock : seconds;
    const top = Math.max(...samples.map((sample) => sample.value));
    const usual = top > 0 ? "up to " + short(top) + " " + unit : "none";
    const value = h("output", null, usual);
    const mark = h("span", { class: "mark", hidden: true });
    const area = h("div", { class: pressed ? "area pressed" : "area" }, drawing, mark);
    const at = (event: MouseEvent): Sample => {
        const box = area.getBoundingClientRect();
        const time = first + ((event.clientX - box.left) / box.width) * (last - first);
        return samples.reduce((a, b) =>
            Math.abs(b.time - time) < Math.abs(a.time - time) ? b : a,
        );
    };
    const point = (event: PointerEvent): void => {
        const near = at(event);
        value.textContent = format(near.time) + " \u00b7 " + short(near.value) + " " + unit;
        mark.hidden = false;
        mark.style.left = ((near.time - first) / (last - first)) * 100 + "%";
    };
    if (pressed) {
        area.addEventListener("click", (event) => pressed(at(event).time));
    }
    area.addEventListener("pointermove", point);
    area.addEventListener("pointerdown", point);
    area.addEventListener("pointerleave", () => {
        value.textContent = usual;
        mark.hidden = true;
    });
    const middle = (first + last) / 2;
    return h(
        "figure",
        { class: "chart" },
        value,
        area,
        h(
            "div",
            { class: "axis" },
            h("span", null, format(first)),
            h("span", null, format(middle)),
            h("span", null, format(last)),
        ),
    );
}

/** How a number went: a line over an area. */
export function line(label: string, samples: Sample[], unit: string): HTMLElement | null {
    if (samples.length < 2) {
        return null;
    }
    const first = samples[0].time,
        length = samples[samples.length - 1].time - first;
    const top = Math.max(1, ...samples.map((sample) => sample.value));
    const points = samples
        .map(
            (sample) =>
                (((sample.time - first) / length) * WIDTH).toFixed(1) +
                "," +
                (HEIGHT - 2 - (sample.value / top) * (HEIGHT - 6)).toFixed(1),
        )
        .join(" ");
    return chart(
        frame(
            label,
            svg("polygon", { points: `0,${HEIGHT} ${points} ${WIDTH},${HEIGHT}` }),
            svg("polyline", { points }),
        ),
        samples,
        unit,
    );
}

/** How much there was in each part of the time: bars, each with the time of its beginning. */
export function bars(
    label: string,
    samples: Sample[],
    unit: string,
    pressed?: (time: number) => void,
): HTMLElement | null {
    const top = Math.max(1, ...samples.map((sample) => sample.value));
    const width = WIDTH / samples.length;
    if (samples.length < 2) {
        return null;
    }
    return chart(
        frame(
            label,
            ...samples.map((sample, i) => {
                const height =
                    sample.value === 0 ? 0 : Math.max(2, (sample.value / top) * (HEIGHT - 2));
                return svg("rect", {
                    x: (i * width + width * 0.1).toFixed(1),
                    width: (width * 0.8).toFixed(1),
                    y: (HEIGHT - height).toFixed(1),
                    height: height.toFixed(1),
                });
            }),
        ),
        samples,
        unit,
        pressed,
    );
}
