<p>This page is prerendered.</p>
