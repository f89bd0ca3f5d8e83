# Four nodes on a network of their own. First make the address book and the keys, once:
#
#   make image && bin/foxmq address-book from-list 172.28.19.2:19793 172.28.19.3:19793 172.28.19.4:19793 172.28.19.5:19793
#
# Without that, `docker-compose up` says that foxmq.d does not exist. MQTT is on the host's ports 1883 to 1886. Anonymous
# login is on, for a first try: replace FOXMQ_ALLOW_ANONYMOUS_LOGIN by a users.toml before you let others in.
#
# The nodes' pages are at http://127.0.0.1:9883 to 9886. This prints the token to log in with:
#
#   docker-compose exec node0 /foxmq token show
#
# The whole directory is mounted, because a container does not notice when a mounted file is replaced. So each
# node sees all keys here; on machines of their own, give each only its key_N.pem.
version: "2.4"

services:
  # Runs once, and makes the token without which an admin listener cannot be reached from outside its container.
  token:
    image: foxmq:latest
    command: ["token", "generate", "/token/admin-token"]
    network_mode: none
    volumes:
      - token:/token

  node0:
    image: foxmq:latest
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
      - &configuration
        type: bind
        source: ./foxmq.d
        target: /foxmq.d
        read_only: true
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
    image: foxmq:latest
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
    image: foxmq:latest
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
    image: foxmq:latest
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

networks:
  foxmq:
    driver: bridge
    ipam:
      config:
        - subnet: 172.28.19.0/24

volumes:
  token:
  data0:
  data1:
  data2:
  data3:
