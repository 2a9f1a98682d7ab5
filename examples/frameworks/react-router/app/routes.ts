import { type RouteConfig, route } from '@react-router/dev/routes';

export default [route('visit', 'visit.ts'), route('about', 'about.tsx')] satisfies RouteConfig;
