export default { serverExternalPackages: ["ayes"] };
