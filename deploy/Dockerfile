# In the clone: npm pack --pack-destination=deploy && docker build --tag=folkmoot deploy
# Any Debian with Node.js and npm will do as BASE, if it has the PostgreSQL that is asked for.
ARG BASE=docker.io/library/node:22-bookworm-slim
FROM $BASE
ARG POSTGRES=15

# Debian's packages would create a database cluster and a TLS key, the same in every container.
RUN mkdir -p /etc/postgresql-common \
 && echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf \
 && apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
      --option=Dpkg::Options::=--force-confold tini "postgresql-$POSTGRES" \
 && rm -rf /var/lib/apt/lists/* /etc/ssl/private/ssl-cert-snakeoil.key /etc/ssl/certs/ssl-cert-snakeoil.pem

COPY folkmoot-*.tgz /tmp/package/
# initdb needs an entry in passwd for its user.
RUN npm install --global --prefix=/usr/local --no-audit --no-fund --cache=/tmp/package/cache /tmp/package/folkmoot-*.tgz \
 && rm -rf /tmp/package \
 && groupadd --gid=10001 folkmoot \
 && useradd --uid=10001 --gid=10001 --home-dir=/data --shell=/usr/sbin/nologin folkmoot \
 && install --directory --owner=folkmoot --group=folkmoot --mode=0700 /data

USER 10001:10001
# In a subfolder, since the root of a volume may belong to somebody else.
ENV FOLKMOOT_DATA=/data/node FOLKMOOT_POSTGRES=on
VOLUME /data
EXPOSE 5432 5433 6379 6380 7070 7071 7071/udp 9042
# tini reaps the children of a PostgreSQL that was killed. It signals only the node, which hands over first.
ENTRYPOINT ["tini", "--", "folkmoot"]
CMD ["start"]
