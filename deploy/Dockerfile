# In the clone: npm pack --pack-destination=deploy && docker build --tag=folkmoot deploy
# Any Debian with Node.js 26 and npm will do as BASE.
ARG BASE=docker.io/library/node:26-bookworm-slim
FROM $BASE
# Major versions. "folkmoot pg upgrade" needs the old and the new one: --build-arg POSTGRES="15 18"
ARG POSTGRES=15

# Debian's packages would create a database cluster and a TLS key, the same in every container.
# A Debian has one version of PostgreSQL; others come from apt.postgresql.org, whose key is in postgresql-common.
RUN export DEBIAN_FRONTEND=noninteractive \
 && add() { apt-get install --yes --no-install-recommends --option=Dpkg::Options::=--force-confold "$@"; } \
 && servers=$(printf 'postgresql-%s ' $POSTGRES) \
 && mkdir -p /etc/postgresql-common \
 && echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.conf \
 && apt-get update \
 && add tini ca-certificates postgresql-common \
 && if ! add --simulate $servers >/dev/null 2>&1; then /usr/share/postgresql-common/pgdg/apt.postgresql.org.sh -y; fi \
 && add $servers \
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
# With FOLKMOOT_PROCESSES, the further processes take ports from 7072 to 7166.
EXPOSE 5432 5433 6379 6380 7070 7071 7071/udp 9042
# tini reaps the children of a PostgreSQL that was killed. It signals only the node, which hands over first.
ENTRYPOINT ["tini", "--", "folkmoot"]
CMD ["start"]
