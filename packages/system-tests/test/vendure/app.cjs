/** A Vendure shop with the example's plug-in. The argument is its role: `populate`, `server` or `worker`. */
const vendure = require('@vendure/core');
const { quoratePlugin } = require('./plugin.js');

// The indexer reports progress after each batch, and its default of 1,000 would need a large, slow catalog.
require('@vendure/core/dist/plugin/default-search-plugin/indexer/indexer.controller').BATCH_SIZE = 50;

const role = process.argv[2];
const { PORT, DATABASE_URL, ENDPOINTS, PRODUCTS } = process.env;
const config = {
  apiOptions: { hostname: '127.0.0.1', port: Number(PORT) },
  authOptions: { tokenMethod: 'bearer', superadminCredentials: { identifier: 'admin', password: 'only-for-tests' } },
  dbConnectionOptions: { type: 'postgres', url: DATABASE_URL, synchronize: role === 'populate' },
  paymentOptions: { paymentMethodHandlers: [] },
  plugins: [vendure.DefaultSearchPlugin.init({}), quoratePlugin({ endpoints: ENDPOINTS.split(',') })],
};

async function populate(app) {
  await app.get(vendure.Populator).populateInitialData({
    defaultLanguage: 'en',
    defaultZone: 'Europe',
    countries: [{ name: 'Norway', code: 'NO', zone: 'Europe' }],
    taxRates: [{ name: 'Standard', percentage: 25 }],
    shippingMethods: [],
    paymentMethods: [],
    collections: [],
  });

  const importer = app.get(vendure.FastImporterService);
  await importer.initialize();
  for (let at = 0; at < Number(PRODUCTS); at += 1) {
    const name = `item-${at}`;
    const productId = await importer.createProduct({
      translations: [{ languageCode: 'en', name, slug: name, description: '' }],
    });
    const translations = [{ languageCode: 'en', name }];
    await importer.createProductVariant({
      productId,
      translations,
      sku: name,
      price: 100,
      taxCategoryId: 1,
      trackInventory: 'FALSE',
    });
  }
  await app.close();
}

async function main() {
  if (role === 'worker') await (await vendure.bootstrapWorker(config)).startJobQueue();
  else if (role === 'server') await vendure.bootstrap(config);
  else await populate(await vendure.bootstrap(config));

  process.stdout.write('the shop is ready\n');
}

void main();
