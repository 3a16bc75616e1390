# See doc/DEPLOYMENT.md.
FROM gcc:16-trixie AS build
WORKDIR /src/payonce
COPY debian debian
RUN apt-get update && apt-get build-dep -y --no-install-recommends .
COPY . .
# From Windows every file arrives executable, and debhelper would run its lists.
RUN find debian -type f ! -name rules -exec chmod 644 {} + && \
    chmod 755 container/entry && chmod 644 etc/container.conf && \
    DEB_BUILD_OPTIONS=noautodbgsym dpkg-buildpackage -us -uc -b

# Debian's Node.js is too old for the SDKs of OpenAI and Google.
FROM node:26-trixie-slim AS node

# A state directory opens only with the major version of PostgreSQL that made it.
FROM debian:trixie-slim AS runtimes
RUN mkdir -p /etc/postgresql-common/createcluster.d && \
    echo 'create_main_cluster = false' >/etc/postgresql-common/createcluster.d/none.conf && \
    apt-get update && \
    apt-get install -y --no-install-recommends systemd-standalone-sysusers \
        ca-certificates curl libatomic1 postgresql-17 python-is-python3 python3-pip \
        socat tzdata && \
    rm -rf /var/lib/apt/lists/*
COPY --from=node /usr/local/bin /usr/local/bin
COPY --from=node /usr/local/lib /usr/local/lib
RUN npm --version

# For run, batch and sandbox; container/payonce starts it.  It has no
# payonce.conf, so that every command uses the private instance.
FROM runtimes AS cli
COPY --from=build /src/*.deb /tmp/
RUN useradd --uid 10001 --user-group --home-dir /state/home-10001 payonce && \
    apt-get update && \
    apt-get install -y --no-install-recommends /tmp/*.deb && \
    rm -rf /tmp/*.deb /var/lib/apt/lists/* /etc/payonce/payonce.conf && \
    install -d -m 1777 /state
COPY --from=build /src/payonce/container/entry /usr/local/bin/payonce-entry
ENV XDG_STATE_HOME=/state LANG=C.UTF-8 PIP_BREAK_SYSTEM_PACKAGES=1
USER 10001:10001
ENTRYPOINT ["payonce-entry"]

# The service.  It is the last stage, and so the default target.
FROM debian:trixie-slim
COPY --from=build /src/*.deb /tmp/
RUN useradd --uid 10001 --user-group --home-dir /var/lib/payonce payonce && \
    apt-get update && \
    apt-get install -y --no-install-recommends systemd-standalone-sysusers \
        tzdata /tmp/*.deb && \
    rm -rf /tmp/*.deb /var/lib/apt/lists/* && \
    install -d -o payonce -g payonce -m 750 /var/lib/payonce && \
    install -d -o payonce -g payonce -m 700 /etc/payonce/secrets && \
    ln -s /var/lib/payonce/imported-prices.txt /etc/payonce/
COPY --from=build /src/payonce/etc/container.conf /etc/payonce/payonce.conf
USER 10001:10001
VOLUME /var/lib/payonce
EXPOSE 8791 8790
HEALTHCHECK --interval=10s CMD ["payonce", "health"]
CMD ["payonced", "-i"]
