export const VARIANTS = ['unsigned', 'signed'] as const;

export type Variant = (typeof VARIANTS)[number];

export function secretOptionsOf(variant: Variant): { readonly secret?: string } {
  return variant === 'signed' ? { secret: 'the secret of the benchmark' } : {};
}
