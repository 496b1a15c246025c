// The users that the cluster stores. Only administrators may list them.

import { h, ago, table, update } from './dom.js';
import { ask } from './api.js';
import { keep } from './refresh.js';

const refreshMillis = 5000;

export async function draw(place, parameters, signal) {
  await keep(async () => {
    const { users } = await ask('users', { signal });
    update(place, h('h1', {}, 'Users'),
      users.length ? table(['Name', 'Roles', 'Covers', 'Added', 'Tokens'], users.map(row)) : h('p', {}, 'The cluster stores no users.'),
      h('p', { class: 'hint' }, h('code', {}, 'treenode user add NAME'), ' adds one. Users of token files, client certificates and Keystone are not listed.'));
  }, signal, { interval: refreshMillis });
}

const row = (u) => [
  h('strong', {}, u.name), u.roles.join(', '), u.host ? `host ${u.host}` : u.system ? 'the whole system' : `project ${u.project}`,
  ago(u.created_at), u.tokens.map((t) => t.name).join(', ') || 'none',
];
