// Formats traffic metrics.

const digits = new Intl.NumberFormat("en", { maximumSignificantDigits: 2 });
const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });

/** Formats a measurement with two digits, or with all digits before the decimal point. */
export const amount = (value: number): string => (value < 100 ? digits : whole).format(value);

export const rate = (perSecond: number): string => `${amount(perSecond)}/s`;

export const percent = (value: number): string => `${amount(value)}%`;

export const milliseconds = (ms: number): string => (ms < 1000 ? `${amount(ms)} ms` : `${amount(ms / 1000)} s`);
