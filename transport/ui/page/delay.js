// @ts-check
// The warning that the page is behind the store.

const overdueMillis = 4000;

/** @type {Set<Promise<unknown>>} */
const overdue = new Set();

/**
 * reportDelay awaits work. If that takes long, the page warns meanwhile that it is behind.
 * @template T
 * @param {Promise<T>} work
 */
export async function reportDelay(work) {
  const show = () => document.getElementById('delay')?.toggleAttribute('hidden', !overdue.size);
  const timer = setTimeout(() => { overdue.add(work); show(); }, overdueMillis);
  try {
    return await work;
  } finally {
    clearTimeout(timer);
    overdue.delete(work);
    show();
  }
}
