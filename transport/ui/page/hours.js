export function hoursChart() {}
