// For `node --import`, in a checkout: makes imports of corosync-ts load the separate modules, as coverage requires.
import nodeModule from 'node:module'

/** @type {import('node:module').ResolveHookSync} */
export function resolve(specifier, context, next) {
  const [isOurs, name = 'index'] = /^corosync-ts(?:\/(\w+))?$/.exec(specifier) ?? []
  if (!isOurs) return next(specifier, context)
  return { url: new URL(`../dist/src/${name}.js`, import.meta.url).href, shortCircuit: true }
}

if (nodeModule.registerHooks) nodeModule.registerHooks({ resolve })
else if (!import.meta.url.endsWith('?hooks')) nodeModule.register(`${import.meta.url}?hooks`)
