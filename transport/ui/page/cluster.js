// Is the cluster well.

import { h, ago, number, plural, table, update } from './dom.js';
import { ask, tell } from './api.js';
import { keep } from './refresh.js';

const again = 3000; // milliseconds between two looks

export async function draw(place, parameters, signal) {
  await keep(async () => {
    const told = await ask('cluster', { query: { members: true }, signal }).catch((error) => {
      if (error.code !== 'not_ready') throw error;
      return ask('cluster', { signal }); // a node that is down can't ask the others, but knows why
    });
    update(place, ...parts(told));
    if (told.state === 'down') tell('down');
    else tell(told.leader_id ? '' : 'old');
  }, signal, { interval: again, slowdown: 1 }); // a member that hangs makes the read slow, but not costly
}

function parts(c) {
  const members = c.members || [], findings = c.findings || [];
  const wrong = findings.filter((f) => f.verdict !== 'ok');
  const ahead = Math.max(c.commit, ...members.map((m) => m.applied));
  const verdict = c.state === 'down' ? `${c.node_id} is down, and cannot check the other members` : wrong.length ? `${plural(wrong.length, 'problem')} found` : members.length > 1 ? `All ${members.length} members are healthy` : 'The only member is healthy';
  return [
    h('h1', {}, 'Cluster'),
    h('p', { class: wrong.length ? 'trouble' : 'well', role: 'status' }, verdict),
    wrong.length ? h('ul', { class: 'findings' }, wrong.sort((a, b) => (b.verdict === 'fail') - (a.verdict === 'fail')).map((f) => h('li', { class: f.verdict },
      h('strong', {}, [f.check, f.about].filter(Boolean).join(' ')), ': ', f.found, h('div', { class: 'advice' }, f.fix)))) : '',
    members.length ? table(['Member', 'Role', 'State', '>Behind', 'Clock', 'Version', 'Address'], members.map((m) => [
      [h('strong', {}, m.id), m.id === c.node_id ? h('small', {}, ' this node') : ''], m.leader ? h('b', {}, 'leader') : m.role,
      m.healthy ? m.trouble || m.unready || 'healthy' : h('span', { class: 'refused' }, m.replaced ? 'replaced' : 'does not respond'),
      m.healthy ? (ahead > m.applied ? plural(ahead - m.applied, 'entry', 'entries') : '0') : '',
      m.clock_offset_millis === undefined ? '' : `${m.clock_offset_millis > 0 ? '+' : ''}${number(m.clock_offset_millis)} ms`,
      m.version || '', m.api ? h('a', { href: pageOf(m.api) }, m.api.replace(/^https?:../, '')) : m.peer,
    ])) : '',
    c.lately?.length ? h('section', {}, h('h2', {}, `Events on ${c.node_id} in the last day`),
      table(['When', 'What'], [...c.lately].sort((a, b) => (a.last < b.last ? 1 : -1)).map((l) => [ago(l.last), l.count > 1 ? `${l.what} (${l.count} times)` : l.what]))) : '',
    h('p', { class: 'hint' }, h('code', {}, 'treenode doctor'), ' also checks certificates, names and disks. Administrators can list the ', h('a', { href: '#/users' }, 'users'), '.'),
  ];
}

// pageOf is the same view on another node.
export const pageOf = (api) => (/^https?:/.test(api) ? `${api.replace(/\/$/, '')}/ui/${location.hash}` : null);
