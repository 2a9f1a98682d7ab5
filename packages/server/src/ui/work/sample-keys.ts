/**
 * The plain keys of the sample shop, without their prefix. A value that is neither text nor bytes is stored as JSON.
 */

const DATABASE = { host: 'db-1.internal', port: 5432, database: 'shop', pool: { min: 2, max: 10 }, timeoutMs: 5000 };
const CHECKOUT = { enabled: false, percent: 0, countries: ['DE'] };
const TEA = { name: 'Green tea, 100 g', priceCents: 690, stock: 240 };

export const FIRST_VALUES: Readonly<Record<string, unknown>> = {
  'config/database': DATABASE,
  'config/log-level': 'info',
  'config/mail/sender': 'orders@example.com',
  'config/mail/smtp': { host: 'smtp.internal', port: 587, connections: 4 },
  'config/payments/currencies': ['EUR', 'GBP', 'USD'],
  'config/payments/limits': { orderCentsMax: 250_000, refundDays: 30 },
  'config/shipping/de': { carrier: 'parcel', cents: 490, freeFromCents: 4000 },
  'config/shipping/fr': { carrier: 'parcel', cents: 790, freeFromCents: 6000 },
  'config/shipping/us': { carrier: 'air', cents: 1890 },
  'config/token-salt': Uint8Array.from({ length: 32 }, (_, index) => (151 * index + 200) % 256),
  'counters/orders': '10480',
  'flags/gift-cards': { enabled: true, percent: 100 },
  'flags/new-checkout': CHECKOUT,
  'products/KET-001': { name: 'Kettle, 1.2 l', priceCents: 5400, stock: 18 },
  'products/MUG-002': { name: 'Stoneware mug', priceCents: 1450, stock: 96 },
  'products/POT-007': { name: 'Cast-iron teapot', priceCents: 4200, stock: 7 },
  'products/TEA-014': TEA,
  'products/TEA-021': { name: 'Oolong, 100 g', priceCents: 1120, stock: 64 },
  'promotions/AUTUMN15': { percent: 15, products: 'TEA-*' },
  'promotions/FREESHIP': { shipping: 'free', fromCents: 2000 },
  'promotions/WELCOME10': { percent: 10, firstOrderOnly: true },
};

/** The history of the keys, oldest first. An entry without a value deletes a prefix. */
export const CHANGES: readonly (readonly [key: string, value?: unknown])[] = [
  ['flags/new-checkout', { ...CHECKOUT, enabled: true, percent: 5 }],
  ['counters/orders', '10481'],
  ['config/log-level', 'debug'],
  ['config/database', { ...DATABASE, pool: { min: 2, max: 25 } }],
  ['flags/new-checkout', { ...CHECKOUT, enabled: true, percent: 25 }],
  ['products/TEA-014', { ...TEA, priceCents: 740, stock: 238 }],
  ['counters/orders', '10482'],
  ['config/database', { ...DATABASE, host: 'db-2.internal', pool: { min: 4, max: 25 }, timeoutMs: 3000 }],
  ['config/log-level', 'info'],
  ['promotions/'],
  ['flags/new-checkout', { enabled: true, percent: 50, countries: ['DE', 'FR'] }],
  ['counters/orders', '10483'],
];
