// Reads the parts of trees that an outline shows.
//
// A branch is a provider with sums over its subtree: { name, size, out, usage, children }. size counts providers, out
// counts those out of service, and usage maps classes to { used, capacity }. The branch named '' is the whole store.

import { sum } from './dom.js';
import { ask, ignore } from './api.js';
import { sortByID } from './ids.js';

// A subtree of this size is read in one request, with its holders.
export const smallTree = 60;
// From this depth on, one long list is faster than a request for each level.
export const deep = 8, maxListed = 5000;
const maxHolders = 200;

// readChildren sets branch.children, in order of creation, and returns the log index of its first read.
// With brief, it leaves out the holders of a small subtree, which saves a request and most of the bytes.
export async function readChildren(branch, depth, signal, brief = false) {
  const maxWhole = brief ? 0 : smallTree;
  if (branch.size <= (depth < deep ? maxWhole : maxListed)) return readSubtree(branch, signal);
  const overview = await ask('overview', { query: { below: branch.name }, signal });
  branch.size ??= sum(overview.sizes);
  if (branch.size <= maxWhole) return readSubtree(branch, signal);
  branch.omitted = overview.omitted;
  branch.children = overview.names.map((name, i) => ({ name, size: overview.sizes[i], out: 0, usage: {} }));
  for (const { class: cls, used, capacity } of overview.classes) {
    branch.children.forEach((child, i) => add(child.usage, cls, { used: used[i], capacity: capacity[i] }));
  }
  for (const { at, providers } of overview.outages || []) branch.children[at].out = providers;
  return overview.index;
}

async function readSubtree(top, signal) {
  const { providers, index } = await ask('providers', { query: { below: top.name, limit: maxListed }, signal });
  const claimed = providers.some((p) => Object.values(p.inventories).some((i) => i.used));
  const held = claimed && await readConsumers('consumers', top.name, signal);
  const claims = (held?.consumers || []).flatMap((c) => c.allocations.map((a) => ({ ...c, consumer: c.uuid, provider: a.provider, resources: a.resources, allocations: [a] })));
  // A partial list would give wrong counts of holders.
  const complete = held && !held.next;
  const holders = Map.groupBy(complete ? claims : [], (c) => c.provider);
  // The claims were read later than the providers. Summing them keeps a row's bars consistent with its holders.
  const usageOf = (p) => Object.fromEntries(Object.entries(p.inventories).map(([cls, { used, capacity }]) => {
    const amounts = (holders.get(p.uuid) || []).map((c) => c.resources[cls] || 0);
    return [cls, { used: complete ? sum(amounts) : used, capacity }];
  }));
  const byParent = Map.groupBy(providers, (p) => p.parent);
  const childrenOf = (uuid) => (byParent.get(uuid) || []).map((p) => {
    const children = childrenOf(p.uuid);
    return {
      name: p.name, generation: p.generation, holders: holders.has(p.uuid) ? sortByID(holders.get(p.uuid), [p]) : undefined, children,
      size: 1 + sum(children.map((c) => c.size)),
      out: (p.out_of_service ? 1 : 0) + sum(children.map((c) => c.out)),
      usage: sumUsage([usageOf(p), ...children.map((c) => c.usage)]),
    };
  });
  top.children = childrenOf(providers.find((p) => p.name === top.name)?.uuid);
  return index;
}

// readConsumers returns nothing if the user may not see claims.
export const readConsumers = (path, below, signal, limit = maxHolders) => ask(path, { query: { below, limit }, signal }).catch(ignore(403));

export function sumUsage(parts) {
  const usage = {};
  for (const part of parts) for (const cls in part) add(usage, cls, part[cls]);
  return usage;
}

function add(usage, cls, { used, capacity }) {
  if (!used && !capacity) return;
  usage[cls] ??= { used: 0, capacity: 0 };
  usage[cls].used += used;
  usage[cls].capacity += capacity;
}
