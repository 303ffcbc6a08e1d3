/** Values that code can throw and that resist being turned into text, each with a part of the text that it should become. */

type OddValue = { make(): unknown; shows: RegExp };

function refuse(): never {
  throw new Error("this cannot be read");
}

export const ODD_VALUES: Readonly<Record<string, OddValue>> = {
  "an object without a prototype": {
    make: () => Object.assign(Object.create(null), { result: "declined" }),
    shows: /result: "declined"/,
  },
  "an error whose getters throw": {
    make: () =>
      Object.defineProperties(new Error("declined"), {
        stack: { get: refuse },
        code: { get: refuse, enumerable: true },
      }),
    shows: /declined/,
  },
  "an object whose toString throws": { make: () => ({ toString: refuse, status: 429 }), shows: /status: 429/ },
  "a revoked proxy": {
    make: () => {
      const { proxy, revoke } = Proxy.revocable({}, {});
      revoke();
      return proxy;
    },
    shows: /cannot be read/,
  },
  "an error that is its own cause": {
    make: () => {
      const details: Record<string, unknown> = {};
      const error = Object.assign(new Error("circular"), { details });
      details.self = details;
      error.cause = error;
      return error;
    },
    shows: /circular/,
  },
  "a symbol": { make: () => Symbol("declined"), shows: /Symbol\(declined\)/ },
  undefined: { make: () => undefined, shows: /undefined/ },
};
