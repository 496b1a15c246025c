// What is out of service, why, and the command that changes that.

import { h, ago, providerLink } from './dom.js';
import { command, commands } from './command.js';

// causeOf tells in words why a provider is out of service: it may be one above it that is.
export function causeOf({ cause, name, by, since, reason }, of) {
  const words = { cordon: reason, disabled: 'Nova has disabled it' }[cause] ?? (reason || cause);
  return ['out of service', name && name !== of ? [' with ', providerLink(name)] : '', words ? [': ', h('b', {}, words)] : '',
    since ? [' (set ', ago(since), by && ` by ${by}`, ')'] : by && ` (set by ${by})`].flat(Infinity).filter(Boolean);
}

// service tells of a provider that is out of service what to do to have it back, and of another one how
// to keep new claims away from it.
export function service({ name, traits, out_of_service: out }) {
  if (out) {
    const back = { cordon: command('treenode uncordon', out.name), disabled: command('openstack compute service set --enable', out.name, 'nova-compute') }[out.cause];
    return h('section', { class: 'trouble' }, h('p', {}, 'It is ', causeOf(out, name), '. It accepts no new claims. Existing claims remain.'),
      back ? [h('p', {}, 'To put it back in service:'), commands(back)] : '');
  }
  const novas = traits.some((t) => t === 'OWNER_NOVA' || (t.startsWith('COMPUTE_') && t !== 'COMPUTE_NODE'));
  return h('details', {}, h('summary', {}, 'Take it out of service'), h('p', {}, 'It then accepts no new claims. Existing claims remain.'),
    commands(novas ? command('openstack compute service set --disable --disable-reason repair', name, 'nova-compute') : command('treenode cordon --reason repair', name)));
}
