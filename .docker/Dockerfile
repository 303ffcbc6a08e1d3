# The server in an image of its own: docker build --file .docker/Dockerfile --tag ayes .
FROM node:26-slim AS build
WORKDIR /build
COPY . .
# With --workspaces=false, npm would keep the compiler and other tools of the build.
RUN npm ci && npm pkg delete workspaces devDependencies && npm prune --ignore-scripts

FROM node:26-slim
# By default, glibc keeps freed memory in a separate arena for each thread.
ENV NODE_ENV=production AYES_DATA=/var/lib/ayes AYES_HOSTS=processes MALLOC_ARENA_MAX=2
WORKDIR /opt/ayes
COPY --from=build /build/package.json ./
COPY --from=build /build/node_modules node_modules
COPY --from=build /build/dist dist
COPY .docker/health.mjs ./
RUN chmod +x dist/bundled/cli-main.cjs \
  && ln -s /opt/ayes/dist/bundled/cli-main.cjs /usr/local/bin/ayes \
  && install --directory --owner=node --group=node --mode=0700 /var/lib/ayes
USER node
VOLUME /var/lib/ayes
EXPOSE 7411
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["node", "/opt/ayes/health.mjs"]
ENTRYPOINT ["ayes"]
# It serves its own container only. For others it needs AYES_HOST, a certificate and a token: see compose.yaml.
CMD ["up"]
