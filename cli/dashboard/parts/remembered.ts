/** Small things that a browser remembers for a person. One that keeps nothing forgets them. */

import { tryOr } from "../../../runtime/support/thrown-values.js";

export function recall(name: string): string | undefined {
  return tryOr(undefined, () => localStorage.getItem(`ayes-${name}`) ?? undefined);
}

export function remember(name: string, text: string): void {
  try {
    localStorage.setItem(`ayes-${name}`, text);
  } catch {
    // It is asked again next time.
  }
}
