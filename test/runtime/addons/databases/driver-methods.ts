/**
 * Every public method of the objects that `t.join` hands out, and of what these return. When a driver gains a method, `lent-methods.test.ts`
 * fails. Check whether that method sends SQL or returns an object that reaches the connection, guard it if so, and then add it here.
 */

/**
 * `refused`: fails with `invalid` after the transaction. `ignored`: never reaches the driver. `local`: sends nothing, or only builds a
 * query that is refused when it runs.
 */
export type Kinds = { refused: string; ignored?: string; local?: string };

const EMITTER = `on once off emit addListener prependListener prependOnceListener removeListener removeAllListeners listeners rawListeners
  listenerCount eventNames getMaxListeners setMaxListeners`;
const ENDINGS = "release end close destroy dispose asyncDispose";

export const METHODS = {
  "SQLite connection": {
    refused: `exec prepare transaction pragma explain createTagStore createSession createModule applyChangeset open location backup serialize deserialize
      function aggregate table authorizer setAuthorizer loadExtension enableLoadExtension enableDefensive defaultSafeIntegers unsafeMode
      interrupt sync syncUntil maxWriteReplicationIndex inspect`,
    ignored: "close dispose",
  },
  "SQLite statement": {
    refused: `run get all iterate columns bind pluck expand raw safeIntegers interrupt stat resetStats setReadBigInts setReturnArrays
      setAllowBareNamedParameters setAllowUnknownNamedParameters toString`,
    ignored: "close dispose",
  },
  "SQLite rows": { refused: "next", local: "return iterator" },
  "SQLite transaction function": { refused: "default deferred immediate exclusive" },
  "SQLite tag store": { refused: "run get all iterate clear" },
  "SQLite session": { refused: "changeset patchset", ignored: "close dispose" },
  "pg client": {
    refused: "query cancel ref unref getStartupConf getTransactionStatus",
    ignored: `${ENDINGS} connect`,
    local: `${EMITTER} escapeIdentifier escapeLiteral getTypeParser setTypeParser`,
  },
  "postgres.js transaction": {
    refused: "savepoint begin rollback prepare notify",
    ignored: "cancel",
    local: "unsafe file batch identifier array json typed types",
  },
  "PGlite transaction": { refused: "query sql exec rollback listen" },
  "MySQL connection": {
    refused: `query execute prepare unprepare batch queryStream importFile beginTransaction commit rollback reset changeUser ping connect
      promise pause resume debug debugCompress createBinlogStream raw addCommand handlePacket protocolError serverHandshake startTLS
      write writePacket writeColumns writeTextRow writeBinaryRow writeTextResult writeEof writeOk writeError`,
    ignored: ENDINGS,
    local: `${EMITTER} escape escapeId format isValid serverVersion Promise`,
  },
  "MySQL statement": { refused: "execute executeStream close isClose", local: "toString Promise" },
} satisfies Record<string, Kinds>;
