// Follows the page's links and tries its filters, one for each call of crawl.next. See crawl_test.go.
{
  // Links that differ only in the values of these parameters are of one kind.
  const subjects = ['at', 'consumer', 'id', 'name', 'project', 'target', 'user'];
  // What to type into a field, by its ID. Other fields get the name of a host.
  const texts = { 'find-resources': 'PGPU=1', 'find-gpus': '1', 'find-gpu_memory': '40GiB', 'find-traits': 'COMPUTE_NODE' };

  let pending = 0;
  /** @template T @param {Promise<T>} work */
  const counted = (work) => { pending++; return work.finally(() => pending--); };
  const { json } = Response.prototype;
  const uncounted = fetch;
  window.fetch = (url, options) => (url.pathname === '/v1/watch' ? uncounted(url, options) : counted(uncounted(url, options)));
  Response.prototype.json = function () { return counted(json.call(this)); };

  const tick = () => new Promise((resolve) => { setTimeout(resolve, 5); });

  /** settled waits until the view shows something, and has no request in flight. */
  const settled = async () => {
    do await tick(); while (pending || !document.querySelector('.view')?.firstChild);
  };

  /** @param {string} hash */
  const go = async (hash) => {
    if (location.hash !== hash) {
      const changed = new Promise((resolve) => { addEventListener('hashchange', resolve, { once: true }); });
      location.hash = hash;
      await changed;
    }
    await settled();
  };

  /** @param {string} hash */
  const parse = (hash) => ({ view: hash.split('?')[0], query: new URLSearchParams(hash.split('?')[1]) });

  /** kindOf describes a link by the parameters that it sets. @param {string} hash */
  const kindOf = (hash) => {
    const from = parse(location.hash), to = parse(hash);
    const set = [...to.query].filter(([key, value]) => to.view !== from.view || from.query.get(key) !== value);
    return `${to.view}?${set.map(([key, value]) => (subjects.includes(key) ? key : `${key}=${value}`)).join('&')}`;
  };

  const fields = () => [...document.querySelectorAll('main select, main input, #go-name')];
  /** @param {HTMLInputElement | HTMLSelectElement} field */
  const labelOf = (field) => field.id || field.ariaLabel || field.parentElement.firstChild.textContent.trim();

  /** @param {string} hash @param {string} label @param {string} value */
  const enter = async (hash, label, value) => {
    await go(hash);
    const field = fields().find((f) => labelOf(f) === label);
    if (field.form?.elements.resources) field.form.elements.resources.value = texts['find-resources'];
    const before = location.hash;
    field.value = value;
    for (const type of ['input', 'change']) field.dispatchEvent(new Event(type, { bubbles: true }));
    field.form?.requestSubmit();
    // A text field may wait for more typing.
    while (field.matches('input') && location.hash === before) await tick();
    await settled();
  };

  /** @type {Map<string, () => Promise<void>>} what there is to do, by its description */
  const steps = new Map();
  const remaining = steps.entries(); // also yields what is added later

  const collect = () => {
    const here = location.hash;
    const add = (name, step) => steps.has(name) || steps.set(name, step);
    for (const a of document.querySelectorAll('a[href^="#/"]')) {
      const { hash } = a;
      if (a.checkVisibility()) add(`link ${kindOf(hash)}`, () => go(hash));
    }
    for (const field of fields().filter((f) => f.checkVisibility())) {
      const label = labelOf(field), owner = field.closest('header') ? 'header' : parse(here).view;
      const values = field.options ? [...field.options].map((o) => o.value) : [texts[label] ?? 'gpu-1'];
      for (const value of values) add(`field ${owner} ${label}=${value}`, () => enter(here, label, value));
    }
  };

  window.crawl = {
    /** next takes one step. It returns its description and, after a line break, any error in place of the view. At the end it returns ''. */
    async next() {
      await settled();
      collect();
      const { done, value: [name, step] = [] } = remaining.next();
      if (done) return '';
      await step();
      return `${name}\n${document.querySelector('.view > .trouble:has(button) p')?.textContent ?? ''}`;
    },
  };
}
