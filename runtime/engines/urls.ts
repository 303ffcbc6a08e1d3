/** Addresses of places that keep keys without a cluster: etcd, and databases. */

const STORE_URL = /^(?:etcds?|postgres(?:ql)?|mysql|mariadb|sqlite):/;

export function isStoreUrl(url: string): boolean {
  return STORE_URL.test(url);
}
