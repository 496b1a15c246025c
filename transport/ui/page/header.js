// @ts-check
// The header: the cluster's health, who is signed in, and the tabs that this user may open.

import { clusterNow, plural, update } from './dom.js';
import { ask, currentToken, signOut } from './api.js';
import { keep } from './refresh.js';

const refreshMillis = 3000;
// An administrator can change a user's roles at any time.
const identityMillis = 60_000;

/**
 * @typedef {{ id: string, api: string, healthy: boolean, leader: boolean }} Member
 * @typedef {{ user: string, roles: string[], method: string }} Identity
 */

/** @type {Member[]} the other nodes, for when this one is gone */
export let otherMembers = [];

const element = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));

let onTabsKnown = () => {};
/** @type {Promise<void>} */
const tabsKnown = new Promise((resolve) => { onTabsKnown = resolve; });

/** firstTab returns the address of the first view that the user may open, if there is one. */
export async function firstTab() {
  await tabsKnown;
  return document.querySelector('header nav a:not([hidden])')?.getAttribute('href');
}

/** runHeader keeps the header up to date for as long as the page is open. */
export function runHeader() {
  let token = '', user = '', identity = '', checkAt = 0;
  let showsCluster = true;
  element('sign-out').onclick = signOut;
  return keep(async (signal) => {
    try {
      if (token !== currentToken() || performance.now() >= checkAt) {
        const caller = await ask('whoami', { signal });
        // A view may still show what only the former user may read.
        if (user && caller.user !== user) return location.reload();
        user = caller.user;
        token = currentToken();
        showUser(caller);
        if (JSON.stringify(caller) !== identity) showsCluster = await showTabs(caller, signal);
        identity = JSON.stringify(caller);
        checkAt = performance.now() + identityMillis;
      }
      element('health').hidden = !showsCluster;
      if (showsCluster) showHealth(await ask('cluster', { query: { members: true }, signal }));
    } catch {
      // The view reports what is wrong with the node.
      setHealth('cluster state unknown', false);
    }
  }, new AbortController().signal, { interval: refreshMillis, slowdown: 1, quiet: true });
}

/** @param {Identity} caller */
const isAnonymous = (caller) => !caller.user || caller.method === 'noauth2';

/** @param {Identity} caller */
function showUser(caller) {
  element('account').hidden = isAnonymous(caller);
  update(element('user'), caller.user);
  element('user').title = `Roles: ${caller.roles.join(', ') || 'none'}`;
  // The browser, not the page, decides whether to send a client certificate.
  element('sign-out').hidden = !currentToken();
}

/**
 * showTabs hides each tab whose route the node forbids, and returns whether the user may read the
 * cluster. It tries the routes, because a policy file can give any right to any role.
 * @param {Identity} caller
 * @param {AbortSignal} signal
 */
async function showTabs(caller, signal) {
  const queries = {
    providers: { limit: 1 },
    consumers: { limit: 1 },
    jobs: { limit: 1 },
    'usage/hours': { since: new Date(clusterNow() - 60_000).toISOString() },
    cluster: {},
  };
  const seesAll = isAnonymous(caller) || caller.roles.includes('admin');
  const forbidden = new Set();
  for (const [route, query] of seesAll ? [] : Object.entries(queries)) {
    await ask(route, { query, signal }).catch((error) => {
      if (error.status === 403) forbidden.add(route);
      else if (error.status >= 500) throw error;
    });
  }
  for (const tab of document.querySelectorAll('[data-needs]')) {
    tab.toggleAttribute('hidden', forbidden.has(tab.getAttribute('data-needs')));
  }
  onTabsKnown();
  return !forbidden.has('cluster');
}

/** @param {{ node_id: string, members: Member[] }} cluster */
function showHealth({ node_id: self, members }) {
  otherMembers = members.filter((member) => member.api && member.id !== self);
  const alive = members.filter((member) => member.healthy);
  const leader = alive.find((member) => member.leader);
  const count = `${alive.length} of ${plural(members.length, 'node')}`;
  if (leader) setHealth(`${count}, leader ${leader.id}`, alive.length === members.length);
  else setHealth(`${count}, no leader`, false);
}

/**
 * @param {string} text
 * @param {boolean} healthy
 */
function setHealth(text, healthy) {
  update(element('health'), text);
  element('health').classList.toggle('refused', !healthy);
}
