# See doc/DEPLOYMENT.md.
FROM debian:trixie-slim AS build
WORKDIR /src/payonce
COPY debian debian
RUN apt-get update && apt-get build-dep -y --no-install-recommends .
COPY . .
RUN DEB_BUILD_OPTIONS=noautodbgsym dpkg-buildpackage -us -uc -b

FROM debian:trixie-slim
COPY --from=build /src/*.deb /tmp/
RUN useradd --uid 10001 --user-group --home-dir /var/lib/payonce payonce && \
    apt-get update && \
    apt-get install -y --no-install-recommends systemd-standalone-sysusers \
        tzdata /tmp/*.deb && \
    rm -rf /tmp/*.deb /var/lib/apt/lists/* && \
    install -d -o payonce -g payonce -m 750 /var/lib/payonce && \
    install -d -o payonce -g payonce -m 700 /etc/payonce/secrets
COPY --chmod=644 etc/container.conf /etc/payonce/payonce.conf
USER 10001:10001
VOLUME /var/lib/payonce
EXPOSE 8791 8790
HEALTHCHECK --interval=10s CMD ["payonce", "health"]
CMD ["payonced", "-i"]
