# Four nodes on a network of their own. `docker compose up` builds the image, and at its first start writes an
# address book and keys into foxmq.d. docs/reference/containers.md has the details.
#
# MQTT is on the host's ports 1883 to 1886. Anonymous login is on, for a first try: replace
# FOXMQ_ALLOW_ANONYMOUS_LOGIN by a users.toml before you let others in.
#
# The nodes' pages are at http://127.0.0.1:9883 to 9886. This prints the token to log in with:
#
#   docker compose exec node0 /foxmq token show
#
# This adds followers, which serve clients but do not vote, or changes their number:
#
#   docker compose --profile followers up -d --scale follower=3
#
# The whole directory is mounted, because a container does not notice when a mounted file is replaced. So each
# member sees all keys here, and they share a token: this withstands failures, but not a captured node. For machines
# of their own, use `foxmq setup`.
version: "2.4"

# With the release's number, which `make manifest` sets, an image of an earlier release is never mistaken for this one.
x-image: &image
  image: foxmq:0.7.0
  pull_policy: never

services:
  # Runs once, and writes the address book and the keys, unless there is a book. Only this service builds the image,
  # since builds of one name collide, so all others come after it.
  keys:
    <<: *image
    build:
      context: .
      args:
        GO_IMAGE: ${GO_IMAGE:-golang:1.27}
        GOPROXY: # only if the variable is set, since the builder's image may have its own
    command: >-
      address-book from-list --if-missing --output-dir /foxmq.d
      172.28.19.2:19793 172.28.19.3:19793 172.28.19.4:19793 172.28.19.5:19793
    network_mode: none
    volumes:
      - ./foxmq.d:/foxmq.d

  # Runs once, and makes the token without which an admin listener cannot be reached from outside its container.
  token:
    <<: *image
    command: ["token", "generate", "/token/admin-token"]
    depends_on:
      keys: {condition: service_completed_successfully}
    network_mode: none
    volumes:
      - token:/token

  node0:
    <<: *image
    hostname: node0
    command: ["run", "/foxmq.d", "--data-dir", "/data", "-f", "/foxmq.d/key_0.pem"]
    environment: &environment
      FOXMQ_ALLOW_ANONYMOUS_LOGIN: "true"
      FOXMQ_LOG: "info"
      FOXMQ_ADMIN_ADDR: "0.0.0.0:9883"
      FOXMQ_ADMIN_TOKEN_FILE: "/token/admin-token"
    depends_on: &token
      token: {condition: service_completed_successfully}
    ports: ["1883:1883", "127.0.0.1:9883:9883"]
    volumes:
      - &configuration ./foxmq.d:/foxmq.d:ro
      - data0:/data
      - token:/token:ro
    networks:
      foxmq:
        ipv4_address: 172.28.19.2
    healthcheck: &healthcheck
      test: ["CMD", "/foxmq", "health"]
      interval: 2s
      timeout: 10s
      retries: 15
    restart: unless-stopped

  node1:
    <<: *image
    hostname: node1
    command: ["run", "/foxmq.d", "--data-dir", "/data", "-f", "/foxmq.d/key_1.pem"]
    environment: *environment
    depends_on: *token
    ports: ["1884:1883", "127.0.0.1:9884:9883"]
    volumes:
      - *configuration
      - data1:/data
      - token:/token:ro
    networks:
      foxmq:
        ipv4_address: 172.28.19.3
    healthcheck: *healthcheck
    restart: unless-stopped

  node2:
    <<: *image
    hostname: node2
    command: ["run", "/foxmq.d", "--data-dir", "/data", "-f", "/foxmq.d/key_2.pem"]
    environment: *environment
    depends_on: *token
    ports: ["1885:1883", "127.0.0.1:9885:9883"]
    volumes:
      - *configuration
      - data2:/data
      - token:/token:ro
    networks:
      foxmq:
        ipv4_address: 172.28.19.4
    healthcheck: *healthcheck
    restart: unless-stopped

  node3:
    <<: *image
    hostname: node3
    command: ["run", "/foxmq.d", "--data-dir", "/data", "-f", "/foxmq.d/key_3.pem"]
    environment: *environment
    depends_on: *token
    ports: ["1886:1883", "127.0.0.1:9886:9883"]
    volumes:
      - *configuration
      - data3:/data
      - token:/token:ro
    networks:
      foxmq:
        ipv4_address: 172.28.19.5
    healthcheck: *healthcheck
    restart: unless-stopped

  # Runs before followers start, and makes the token with which they can join for a day.
  invite:
    <<: *image
    profiles: [followers]
    command: >-
      invite --output-file /followers/join-token --timeout 60s
      --admin-addr 172.28.19.2:9883 --admin-token-file /token/admin-token
    depends_on:
      node0: {condition: service_healthy}
      node1: {condition: service_healthy}
      node2: {condition: service_healthy}
      node3: {condition: service_healthy}
    volumes:
      - token:/token:ro
      - followers:/followers
    networks: [foxmq]

  # Runs once, and makes the followers' admin token, which no member accepts.
  follower-token:
    <<: *image
    profiles: [followers]
    command: ["token", "generate", "/token/admin-token"]
    depends_on: *token
    network_mode: none
    volumes:
      - followers:/token

  # It has no restart policy: if Docker started it before a member, it could get that member's address.
  follower:
    <<: *image
    profiles: [followers]
    command: ["run", "/foxmq.d", "--data-dir", "/data", "--join-file", "/token/join-token"]
    environment: *environment
    depends_on:
      invite: {condition: service_completed_successfully}
      follower-token: {condition: service_completed_successfully}
    ports: ["1883"] # on a free port of the host, which `docker compose ps` shows
    volumes:
      - *configuration
      - /data
      - followers:/token:ro
      # These hide the members' keys. A further member needs a line too.
      - /dev/null:/foxmq.d/key_0.pem:ro
      - /dev/null:/foxmq.d/key_1.pem:ro
      - /dev/null:/foxmq.d/key_2.pem:ro
      - /dev/null:/foxmq.d/key_3.pem:ro
    networks: [foxmq]
    healthcheck: *healthcheck

networks:
  foxmq:
    driver: bridge
    ipam:
      config:
        - subnet: 172.28.19.0/24

volumes:
  token:
  followers:
  data0:
  data1:
  data2:
  data3:
