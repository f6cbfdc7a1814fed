# The image: `make image`, or `docker build -f deploy/docker/Dockerfile -t rqlited .` at the top of the tree.
#
# What changes seldom comes first: the compiler, the frozen programs, SQLite, our sources, the commit.  Each is a layer that later builds reuse.

# What a build may or may not come with, in a form that COPY always finds.
FROM debian:12-slim AS given
COPY . /context
ARG COMMIT=
RUN mkdir -p /context/build/image && echo "${COMMIT:-$(sh /context/deploy/docker/commit /context/.git)}" > /commit

FROM debian:12-slim AS build
WORKDIR /src
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates make zip unzip python3-pip python3-setuptools python3-wheel
COPY Makefile ./
COPY clients/c/build.mk clients/c/
COPY clients/run/build.mk clients/run/
COPY gateway/grpc/build.mk gateway/grpc/
COPY deploy/build deploy/build
RUN make deps && make deps-pgo

COPY deploy/frozen deploy/frozen
COPY --from=given /context/build/image /sqlite
# /sqlite is empty, or holds the words of SQLITE_SRC.
RUN export SQLITE_SRC="$(find /sqlite -mindepth 1 -maxdepth 1 | sort | xargs)" \
    && make build/frozen/3.53.4/sqlite/sqlite3.c && make -j"$(nproc)" frozen

COPY core/base/bytes.h core/base/sip.h core/base/
COPY core/db/sql/access.h core/db/sql/avoid.h core/db/sql/cache_growth.h core/db/sql/collect.h core/db/sql/descriptor.h core/db/sql/drop.h core/db/sql/extension.h core/db/sql/figures.h core/db/sql/footprint.h core/db/sql/local_time.h core/db/sql/meter.h core/db/sql/program.h core/db/sql/sources.h core/db/sql/row_hash.h core/db/sql/rules.h core/db/sql/scan_hint.h core/db/sql/stmt.h core/db/sql/steps.h core/db/sql/tapped.h core/db/sql/temp_source.h core/db/sql/builtins.h core/db/sql/weight.h core/db/sql/
COPY core/db/sql/sqlite core/db/sql/sqlite
RUN make sqlite SQLITE_SRC="$(find /sqlite -mindepth 1 -maxdepth 1 | sort | xargs)"
COPY deploy/docker/make-extensions deploy/docker/get-extensions deploy/docker/extensions.txt deploy/docker/
# Nodes compare the bytes of their extensions, so these do not follow the pin.
RUN bash deploy/docker/make-extensions build/frozen/3.53.4/sqlite /extensions
ARG PYPI_EXTENSIONS=1
RUN [ "$PYPI_EXTENSIONS" = 0 ] || bash deploy/docker/get-extensions /extensions

COPY LICENSE ./
COPY cli cli
COPY clients/run clients/run
COPY core core
COPY gateway gateway
COPY proto proto
# -o: the files of a new checkout are younger than a layer from the cache.
RUN make -j"$(nproc)" -o build/sqlite/found.mk -o build/sqlite/libsqlite3.a pgo build/bin/rqlite build/bin/rqbench rqlite-run-bundle
COPY --from=given /commit /commit
# Once its targets exist, make checks the object's age in spite of -o.
RUN touch build/sqlite/sqlite3.o \
    && make -j"$(nproc)" -o build/sqlite/found.mk -o build/sqlite/libsqlite3.a pgo build/bin/rqlite build/bin/rqbench rqlite-run-bundle COMMIT="$(cat /commit)"

FROM debian:12-slim
# What the binaries are linked with, and libarchive, which the node loads to unpack extensions; wget is for health checks, and tzdata for TZ and -time-zone.
# tests/e2e/deploy/test_deploy.py compares the list with the binaries.
RUN apt-get update \
    && apt-get install -y --no-install-recommends \
        ca-certificates hostname tzdata wget \
        libarchive13 libcrypt1 libcurl4 libedit2 libevent-2.1-7 libjansson4 libnghttp2-14 libpcre2-8-0 libprotobuf-c1 libssl3 libzstd1 zlib1g \
    && rm -rf /var/lib/apt/lists/*
# The numbers that volumes of existing deployments belong to.
RUN groupadd -g 1000 rqlite && useradd -u 1000 -g rqlite -d /rqlite -s /usr/sbin/nologin rqlite \
    && mkdir -p /rqlite/file && chown -R rqlite:rqlite /rqlite
COPY LICENSE /usr/share/doc/rqlited/copyright
# /bin is the same directory.
COPY deploy/docker/docker-entrypoint.sh /usr/bin/
COPY --from=build /extensions /opt/extensions
COPY --from=build /src/build/bin/ /src/build/pgo/bin/ /usr/bin/
# For COPY --from and init containers.
COPY --from=build /src/build/bundle/rqlite-run /opt/rqlite-run
RUN ln -s /opt/rqlite-run/bin/rqlite-run /usr/bin/
ARG VERSION=
ARG COMMIT=
LABEL org.opencontainers.image.title=rqlited org.opencontainers.image.licenses=MIT \
    org.opencontainers.image.version=$VERSION org.opencontainers.image.revision=$COMMIT
# By number, so that Kubernetes can tell that it is not root.
USER 1000:1000
VOLUME /rqlite/file
EXPOSE 4001 4002
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["run"]
