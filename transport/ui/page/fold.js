// Folds a person's waiting rows, so that a loop of "treenode submit" hides nobody else.

const maxRowsPerPerson = 3;

// foldByPerson keeps each person's first waiting rows. If several follow, one row { user, folded } takes the place of
// the first of them, and lists them all.
export function foldByPerson(rows, waits = () => true) {
  const byUser = new Map();
  for (const row of rows.filter((r) => r.user && waits(r))) {
    if (!byUser.has(row.user)) byUser.set(row.user, []);
    byUser.get(row.user).push(row);
  }
  const replacements = new Map();
  for (const [user, own] of byUser) {
    const folded = own.slice(maxRowsPerPerson);
    if (folded.length < 2) continue;
    for (const row of folded) replacements.set(row, []);
    replacements.set(folded[0], [{ user, folded }]);
  }
  return rows.flatMap((row) => replacements.get(row) || [row]);
}
