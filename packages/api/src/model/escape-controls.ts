// Browsers load this file, and so does the `heddle` command before it knows that the version of Node is supported.

/**
 * Escapes the characters that control a terminal or reorder its text, except line ends and tabs. The escapes are those of JSON, so a line of
 * JSON keeps its value. Escaping a text again changes nothing.
 */
export function escapeControls(text: string): string {
  const escaped = (character: string) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  return text.replace(/(?!\t|\r?\n)[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, escaped)
}
