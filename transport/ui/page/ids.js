// @ts-check
// The ids of numbered inventories: looking one up, and ordering them.

import { ask, ignore } from './api.js';
import { labelOf } from './dom.js';

/**
 * @typedef {{ uuid: string, name: string, parent?: string }} Pool
 * @typedef {{ uuid: string, label: string }} Holder
 * @typedef {{ id: string, pool: Pool, holder?: Holder, free: boolean }} Listing
 *   An id of one pool. If the user may not read claims, it has no holder and is not known to be free.
 */

// Pools in different spaces may list the same id.
const maxPools = 12;

// A number alone is more often part of a name, so it needs the prefix that "treenode history" takes.
const idPattern = /^(?:id:)?(\d+(?:\.\d+){3}|[\da-f]*:[\da-f]*:[\da-f:]*)(\/[\d.]+)?$|^id:(\d+)$/i;

/**
 * lookUpID returns the pools that list an id, each with the id's holder. It returns none if the text is not an id.
 * @param {string} text
 * @param {AbortSignal} [signal]
 * @returns {Promise<Listing[]>}
 */
export async function lookUpID(text, signal) {
  const [, address, mask = '', number] = idPattern.exec(text) || [];
  const id = address || number;
  if (!id) return [];
  // The node rejects an address that the user has not finished typing.
  const { providers } = await ask('providers', { query: { id: id + mask, limit: maxPools }, signal }).catch(ignore(400, { providers: [] }));
  return Promise.all(providers.map(async (/** @type {Pool} */ pool) => {
    const held = await ask(`providers/${pool.uuid}/allocations`, { query: { holding: id }, signal }).catch(ignore(403));
    const claim = held?.consumers[0];
    return { id, pool, holder: claim && { uuid: claim.uuid, label: labelOf(claim, claim.uuid) || claim.uuid }, free: Boolean(held) && !claim };
  }));
}

/**
 * sortKey returns a text that sorts as the id does among the ids of its kind.
 * @param {string} id a number, or an IPv4, IPv6 or MAC address
 * @returns {string}
 */
function sortKey(id) {
  const [head, tail] = `${id}::`.split('::').map((part) => part.split(/[.:]/).filter(Boolean));
  const zeros = id.includes('::') ? Array(8 - head.length - tail.length).fill('0') : [];
  return [...head, ...zeros, ...tail].map((group) => group.padStart(20, '0')).join('');
}

/**
 * sortByID orders consumers by their lowest IPv4 address, and those without one by the providers' other numbered classes.
 * Those without any id come last, in their given order.
 * @template {{ allocations: { ids?: Record<string, string[]> }[] }} Consumer
 * @param {Consumer[]} consumers
 * @param {{ inventories: Record<string, { ids?: string }> }[]} providers
 * @returns {Consumer[]}
 */
export function sortByID(consumers, providers) {
  const numbered = providers.flatMap(({ inventories }) => Object.keys(inventories).filter((name) => inventories[name].ids));
  const classes = [...new Set([...numbered.filter((name) => name === 'IPV4_ADDRESS'), ...numbered])];
  const last = '~';
  const keyed = consumers.map((consumer) => ({
    consumer,
    key: classes.map((cls) => consumer.allocations.flatMap((a) => a.ids?.[cls] || []).map(sortKey).sort()[0] ?? last).join(' '),
  }));
  return keyed.sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key)).map(({ consumer }) => consumer);
}
