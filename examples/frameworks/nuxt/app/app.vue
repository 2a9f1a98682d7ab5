<template>
  <p>This page is prerendered.</p>
</template>
