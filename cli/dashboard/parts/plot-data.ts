/** Chooses what a plot draws: its lines, and the labels of its time axis. */

/** Seconds since 1970, then one list of numbers for each series. */
export type Points = (number | null)[][];

/** Returns the series in reverse, so that the first lies on top. The others lose their runs of zeros, which would hide each other. */
export function drawnPoints([times = [], ...series]: Points): Points {
  const withoutZeros = (values: Points[number]): Points[number] =>
    values.map((value, at) => (value || values[at - 1] || values[at + 1] ? value : null));
  return [times, ...series.map((values, index) => (index === 0 ? values : withoutZeros(values))).reverse()];
}

/** Three labels fit into the narrowest plot. */
export function labelledTimes(first: number, last: number): number[] {
  return [1, 3, 5].map((sixths) => first + (sixths * (last - first)) / 6);
}
