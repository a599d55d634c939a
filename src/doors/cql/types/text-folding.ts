/** Texts as an index with options compares them. What is folded is stored in its entries, so these rules cannot change. */

export interface TextFolding {
  readonly lowerCase: boolean;
  /** Unicode's form NFC. */
  readonly normalize: boolean;
  /** Latin letters become those of ASCII. */
  readonly ascii: boolean;
}

/** Latin letters that Unicode does not take apart, each followed by what it becomes. */
const LETTERS = new Map(
  'ßss ÆAE æae ŒOE œoe ØO øo ŁL łl ĐD đd ÐD ðd ÞTH þth ĦH ħh ŊN ŋn ŦT ŧt ıi'
    .split(' ')
    .map((pair) => [pair[0], pair.slice(1)]),
);

export function foldText(value: Buffer, folding: TextFolding | undefined): Buffer {
  if (folding === undefined) return value;
  let text = value.toString('utf8');
  if (folding.lowerCase) text = text.toLowerCase();
  if (folding.normalize) text = text.normalize('NFC');
  if (folding.ascii) text = text.replace(/(?![a-zA-Z])\p{Script=Latin}/gu, asciiOf);
  return Buffer.from(text, 'utf8');
}

function asciiOf(letter: string): string {
  const bare = letter.normalize('NFKD').replace(/\p{Mark}/gu, '');
  return LETTERS.get(bare) ?? bare;
}
