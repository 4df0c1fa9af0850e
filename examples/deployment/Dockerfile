# An image for service.js. Copy .dockerignore too, which keeps .env, .npmrc and your node_modules out of it.
# The build needs BuildKit (docker-buildx). If you have an .npmrc, pass it with --secret id=npmrc,src=.npmrc.
# It also needs npm's package-lock.json, and compiles nothing. Compile TypeScript before `docker build`, and name
# the result, such as dist/service.js, in CMD and in the `command` of your Compose or Kubernetes file.
FROM node:26
ENV NODE_ENV=production RAFTBEAT_DATA_DIR=/data
# A new Docker volume takes its owner from /data. A bind mount must already belong to user 1000.
RUN install -d -o node -g node /app /data
WORKDIR /app
USER node

# Docker reuses these layers until the copied files change. *.tgz covers packages installed from a tarball.
# Also copy anything else that the installation reads, such as workspaces, patches or a Prisma schema.
COPY --chown=node:node package.json package-lock.json *.tgz ./
# Your `prepare` script is skipped, because it usually needs a development package, such as husky.
RUN --mount=type=secret,id=npmrc,target=/home/node/.npmrc,uid=1000 \
    npm pkg delete scripts.prepare && npm ci --omit=dev && npm cache clean --force

COPY --chown=node:node . .
# Keep the brackets, and do not use `npm start`. A shell would not pass SIGTERM on to Node.
CMD ["node", "service.js"]
