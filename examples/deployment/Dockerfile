# An image for service.js. Copy .dockerignore too, which keeps .env and your node_modules out of it.
FROM node:24
ENV NODE_ENV=production RAFTBEAT_DATA_DIR=/data
# A new Docker volume takes its owner from this directory. A bind mount must already belong to user 1000.
RUN install -d -o node -g node /data
WORKDIR /app

# Docker reuses this layer until the dependencies change. *.tgz covers packages installed from a tarball.
COPY --chown=node:node package.json package-lock.json *.tgz ./
RUN npm ci --omit=dev && npm cache clean --force

COPY --chown=node:node . .
USER node
# Keep the brackets, and do not use `npm start`. A shell would not pass SIGTERM on to Node.
CMD ["node", "service.js"]
