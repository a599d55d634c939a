/** Whoever is pointed to `folkmoot recover` is told its price in the same breath. */
export const LAST_RESORT =
  'Only if they are lost for good, see "folkmoot recover --help": it loses the writes that only they have.';
