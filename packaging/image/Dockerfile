# The same image as `make image`, for machines with a container engine. From the repository's root:
#   docker build -f packaging/image/Dockerfile --build-arg RINGRIFT_COMMIT=$(git rev-parse HEAD) -t ringrift:dev .
FROM rust:1.100-slim-bookworm AS build
WORKDIR /src
COPY . .
ARG RINGRIFT_COMMIT
# Runner pods copy these programs into the images of users, so they must be static.
RUN machine=$(uname -m)-unknown-linux-gnu \
 && packaging/build-static $machine --locked --bins -p ringrift-agent -p ringrift-cli -p ringrift-match \
 && packaging/build-static $machine --locked --bins -p ringrift-controller \
 && mkdir -p /out && cd target/$machine/release \
 && for program in ringrift-agent ringrift-controller ringrift ringrift-match; do \
      strip -o /out/$program $program; done

# The GPU probe and the driver need glibc and libgcc.
FROM gcr.io/distroless/cc-debian12:nonroot
ENV LD_LIBRARY_PATH=/usr/local/nvidia/lib64:/usr/lib64 NVIDIA_DRIVER_CAPABILITIES=compute,utility
COPY --from=build /out/ /bin/
ENTRYPOINT ["/bin/ringrift-agent"]
