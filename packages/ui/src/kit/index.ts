/** The components that all pages share. Their styles are in styles/. */
export * from './button.js';
export * from './code.js';
export * from './dialog.js';
export * from './fields.js';
export * from './icon.js';
export * from './page.js';
export * from './states.js';
export * from './status.js';
export * from './table.js';
export * from './tabs.js';
export * from './toast.js';
export * from './values.js';
