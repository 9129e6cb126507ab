# The `heddle` command with its plugins, including the optional ones. By default it runs the development network in docker/.
# `npm run image` builds and tests it; see docs/guides/run-in-containers.md.

ARG BASE=node:24-bookworm-slim

FROM ${BASE} AS build
WORKDIR /opt/heddle
COPY . .
# The second installation replaces the build tools with what the command needs, at the versions in the lockfile.
RUN npm ci --ignore-scripts --include=dev --no-audit --no-fund \
  && node_modules/.bin/tsc -b packages/cli \
  && node scripts/bundle/main.ts \
  && node_modules/.bin/vite build packages/explorer/ui --logLevel error \
  && rm -rf node_modules packages/*/node_modules \
  && plugins=$(node -p "Object.keys(require('./packages/cli/package.json').peerDependencies).map((name) => '--workspace=' + name).join(' ')") \
  && npm ci --workspace packages/cli $plugins --omit=dev --ignore-scripts --no-audit --no-fund \
  && find packages -mindepth 2 -maxdepth 2 \
    ! -name package.json ! -name bin ! -name dist ! -name templates ! -name node_modules -exec rm -rf {} + \
  && find node_modules packages -type f \( -name '*.map' -o -name '*.d.ts' \) ! -path 'packages/*/dist/heddle-bundle-*' -delete \
  && mkdir /out && mv node_modules packages LICENSE /out && chmod -R a+rX /out docker

FROM ${BASE}
COPY --from=build /out /opt/heddle
COPY --from=build /opt/heddle/docker /etc/heddle
RUN ln -s /opt/heddle/packages/cli/bin/heddle.js /usr/local/bin/heddle && install -d -m 700 -o 1000 -g 1000 /data
# Numeric, so that Kubernetes can verify runAsNonRoot.
USER 1000:1000
WORKDIR /etc/heddle
EXPOSE 7050 7051 9051 9443
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s \
  CMD ["node", "-e", "fetch('http://127.0.0.1:9443/readyz?partial').then(({ ok }) => process.exit(ok ? 0 : 1), () => process.exit(1))"]
ENTRYPOINT ["heddle"]
CMD ["up"]
