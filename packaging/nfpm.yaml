# The .deb and the .rpm, which release.sh makes; it sets the variables.
name: foxmq
arch: ${ARCH}
version: ${NUMBER}
section: net
maintainer: FoxMQ maintainers <foxmq@users.noreply.github.com>
homepage: https://github.com/foxmq/foxmq
license: Apache-2.0
description: |
  MQTT broker that runs as a cluster without a leader
  Every subscriber on every node receives the same messages in the same order,
  even if some nodes crash or lie.
umask: 0o022
rpm:
  buildhost: localhost
scripts:
  postinstall: postinstall.sh
  preremove: preremove.sh
  postremove: postremove.sh
overrides:
  deb:
    depends: [passwd]
  rpm:
    depends: [/usr/sbin/useradd]
contents:
  - {src: "${STAGE}/foxmq", dst: /usr/bin/foxmq, expand: true}
  - {src: foxmq.service, dst: /usr/lib/systemd/system/foxmq.service}
  - {dst: /etc/foxmq, type: dir, file_info: {mode: 0750}}
  - {src: "${STAGE}/man/*.1", dst: /usr/share/man/man1/, expand: true}
  - {src: "${STAGE}/completions/foxmq.bash", dst: /usr/share/bash-completion/completions/foxmq, expand: true}
  - {src: "${STAGE}/completions/foxmq.fish", dst: /usr/share/fish/vendor_completions.d/foxmq.fish, expand: true}
  - {src: "${STAGE}/completions/_foxmq", dst: /usr/share/zsh/vendor-completions/_foxmq, expand: true, packager: deb}
  - {src: "${STAGE}/completions/_foxmq", dst: /usr/share/zsh/site-functions/_foxmq, expand: true, packager: rpm}
  - {src: ../LICENSE, dst: /usr/share/doc/foxmq/copyright}
  # Minimal systems drop most of /usr/share/doc, so the licences are elsewhere. Only an .rpm has a type for them.
  - &license {src: ../LICENSE, dst: /usr/share/licenses/foxmq/LICENSE, packager: deb}
  - &third-party
    src: ${STAGE}/THIRD-PARTY-LICENSES.txt
    dst: /usr/share/licenses/foxmq/THIRD-PARTY-LICENSES.txt
    expand: true
    packager: deb
  - {<<: *license, packager: rpm, type: license}
  - {<<: *third-party, packager: rpm, type: license}
  - {dst: /usr/share/licenses/foxmq, type: dir}
  - {src: ../README.md, dst: /usr/share/doc/foxmq/README.md}
  - {src: ../docs, dst: /usr/share/doc/foxmq/docs, type: tree}
  - {src: ../clients/python/README.md, dst: /usr/share/doc/foxmq/clients/python/README.md}
  - {src: ../clients/javascript/README.md, dst: /usr/share/doc/foxmq/clients/javascript/README.md}
  - {src: "../foxmq.d.example/*", dst: /usr/share/doc/foxmq/foxmq.d.example/}
  - {src: "monitoring/*", dst: /usr/share/doc/foxmq/packaging/monitoring/}
