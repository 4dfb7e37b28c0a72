// Recognizes text that may contain a credential. A false alarm costs only the recovery of a draft after a reload.
const patterns = [
  /passw|passphrase|passcode|secret|token|credential|authorization|bearer\s|private[ _-]?key/i,
  // These words are too common to count unless something is assigned to them.
  /(pass|pwd?|pin|auth|dsn|cookie|salt|key)s?["']?\s*[:=>]/i,
  // A URL with a password.
  /:\/\/[^\s/:@]*:[^\s/@]+@/,
  // The prefixes of this product's tokens and webhook secrets, of other common tokens, and of a JWT.
  /\b(sct_|whsec_|hvs\.|AKIA|AIza|gh[pousr]_|[sr]k_live_|xox[a-z]-|eyJ)/,
];

export const looksConfidential = (text: string): boolean => patterns.some((pattern) => pattern.test(text));
