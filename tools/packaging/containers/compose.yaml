# Three voters, each in a container of its own, with its log in a volume.
x-voter: &voter
  image: localhost/paxtor
  restart: always
  healthcheck: {test: [CMD, paxtor, health, "127.0.0.1:4881"], interval: 5s, start_period: 30s}
  environment:
    PAXTOR_VOTERS: a=a:4800,b=b:4800,c=c:4800
    PAXTOR_DATA_DIR: /var/lib/paxtor/node
    PAXTOR_HEALTH: 127.0.0.1:4881
    # Only for this network, which nobody else is in. Else: TLS.
    PAXTOR_INSECURE: "on"
    # It would end with the container, and could tell nothing.
    PAXTOR_GUARDIAN: "off"

services:
  a:
    <<: *voter
    build: {context: ../../.., dockerfile: tools/packaging/containers/Containerfile} # once, for all three
    command: [node, --name, a]
    volumes: ["a:/var/lib/paxtor"]
  b: {<<: *voter, command: [node, --name, b], volumes: ["b:/var/lib/paxtor"]}
  c: {<<: *voter, command: [node, --name, c], volumes: ["c:/var/lib/paxtor"]}

volumes: {a: {}, b: {}, c: {}}
