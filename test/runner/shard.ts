/** Implements the option `--shard K/N` of the test runner and of the mutants. */

/** Returns the Kth of N disjoint parts. Neighbours take similar times, so the shards take turns instead of taking ranges. */
export function shardOf<T>(items: readonly T[], option: string): T[] {
  const [, shard = 0, shards = 0] = /^(\d+)\/(\d+)$/.exec(option)?.map(Number) ?? [];
  if (shard < 1 || shard > shards) throw new Error(`--shard is "${option}", but it must be K/N with K from 1 to N.`);
  return items.filter((_, place) => place % shards === shard - 1);
}
