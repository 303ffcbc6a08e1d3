/** Refuses older versions of Node. It is imported first, to say so before anything else fails. */

/** The oldest major version, as `package.json` has it for npm. */
export const OLDEST_NODE = 26;

const { node } = process.versions;
if (Number.parseInt(node, 10) < OLDEST_NODE)
  throw new Error(`ayes does not run on Node ${node}: install Node ${OLDEST_NODE} or later`);
