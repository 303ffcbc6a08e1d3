/** Runs clean-up when the process exits, by `process.exit` or a failure: latest first, and only what is quick. */

const works: (() => void)[] = [];

/** Returns how to take it back. */
export function onExit(work: () => void): () => void {
  if (works.length === 0) process.on("exit", doAll);
  works.push(work);
  return () => {
    const at = works.indexOf(work);
    if (at >= 0) works.splice(at, 1);
    if (works.length === 0) process.off("exit", doAll);
  };
}

function doAll(): void {
  for (const work of works.splice(0).reverse()) work();
}
