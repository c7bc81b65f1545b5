# Defines the .deb and the .rpm. deploy/pack.sh runs nfpm with ARCH, VERSION and the build directory DIST.
name: redoubt
arch: ${ARCH}
platform: linux
version: ${VERSION}
section: database
priority: optional
maintainer: The Redoubt authors <maintainers@redoubt.invalid>
homepage: https://github.com/redoubtdb/redoubt
# These cover all code that the program links. deploy/notices.sh refuses any other.
license: Apache-2.0 AND BSD-2-Clause AND BSD-3-Clause AND CC0-1.0 AND MIT AND MPL-2.0 AND Unicode-3.0
description: |
  replicated key-value store for Redis clients
  Redoubt is a cluster that any Redis client can use unchanged. Every write is on
  the disks of a majority before it is acknowledged; failover is automatic.
contents:
  - src: ${DIST}/redoubt
    expand: true
    dst: /usr/bin/redoubt
    file_info: {mode: 0755}
  - src: deploy/systemd/redoubt.service
    dst: /usr/lib/systemd/system/redoubt.service
    file_info: {mode: 0644}
  - src: deploy/systemd/redoubt-proxy.service
    dst: /usr/lib/systemd/system/redoubt-proxy.service
    file_info: {mode: 0644}
  - src: deploy/systemd/redoubt-proxy.socket
    dst: /usr/lib/systemd/system/redoubt-proxy.socket
    file_info: {mode: 0644}
  # The settings belong to the operator and to "redoubt install", so the package has only their defaults, which
  # postinstall.sh copies. dpkg remembers the conffiles of 1.2.0 as obsolete. Do not make it forget them, or it would ask
  # about them in a rollback.
  - dst: /usr/share/redoubt
    type: dir
    file_info: {mode: 0755}
  - dst: /usr/share/redoubt/defaults
    type: dir
    file_info: {mode: 0755}
  - src: deploy/package/redoubt.conf
    dst: /usr/share/redoubt/defaults/redoubt.conf
    file_info: {mode: 0644}
  - src: deploy/package/proxy.env
    dst: /usr/share/redoubt/defaults/proxy.env
    file_info: {mode: 0644}
  # rpm would reset the owner and mode of a folder in each upgrade, so there postinstall.sh creates these two.
  - dst: /etc/redoubt
    type: dir
    file_info: {mode: 0755}
    packager: deb
  - dst: /etc/redoubt-proxy
    type: dir
    file_info: {mode: 0755}
    packager: deb
  # Without these entries, rpm would rename the edited files of an earlier release to .rpmsave.
  - dst: /etc/redoubt/redoubt.conf
    type: ghost
    packager: rpm
    file_info: {mode: 0660}
  - dst: /etc/redoubt-proxy/proxy.env
    type: ghost
    packager: rpm
    file_info: {mode: 0600}
  # Slim systems drop most of /usr/share/doc, so the manual and the alert rules lie outside it.
  - src: ${DIST}/docs/
    expand: true
    dst: /usr/share/redoubt/docs/
    type: tree
  - src: ${DIST}/deploy/
    expand: true
    dst: /usr/share/redoubt/deploy/
    type: tree
  - src: ${DIST}/*.md
    expand: true
    dst: /usr/share/redoubt/
    file_info: {mode: 0644}
  # Unless a mode is given, nfpm copies the mode of ../../redoubt on the machine that builds, if that path exists.
  - src: ../../redoubt
    dst: /usr/share/doc/redoubt/manual
    type: symlink
    file_info: {mode: 0777}
  - src: ${DIST}/man/
    expand: true
    dst: /usr/share/man/man1/
    type: tree
  - src: ${DIST}/completions/redoubt.bash
    expand: true
    dst: /usr/share/bash-completion/completions/redoubt
    file_info: {mode: 0644}
  - src: ${DIST}/completions/_redoubt
    expand: true
    dst: /usr/share/zsh/vendor-completions/_redoubt
    file_info: {mode: 0644}
    packager: deb
  - src: ${DIST}/completions/_redoubt
    expand: true
    dst: /usr/share/zsh/site-functions/_redoubt
    file_info: {mode: 0644}
    packager: rpm
  - src: ${DIST}/completions/redoubt.fish
    expand: true
    dst: /usr/share/fish/vendor_completions.d/redoubt.fish
    file_info: {mode: 0644}
  - src: ${DIST}/copyright
    expand: true
    dst: /usr/share/doc/redoubt/copyright
    file_info: {mode: 0644}
  # RPM installs these even where it leaves out documentation.
  - src: LICENSE
    dst: /usr/share/licenses/redoubt/LICENSE
    type: license
    file_info: {mode: 0644}
    packager: rpm
  - src: ${DIST}/THIRD_PARTY_NOTICES
    expand: true
    dst: /usr/share/licenses/redoubt/THIRD_PARTY_NOTICES
    type: license
    file_info: {mode: 0644}
    packager: rpm
  # Slim Debian images drop most of /usr/share/doc.
  - src: ${DIST}/THIRD_PARTY_NOTICES
    expand: true
    dst: /usr/share/licenses/redoubt/THIRD_PARTY_NOTICES
    file_info: {mode: 0644}
    packager: deb
  - src: ${DIST}/changelog.gz
    expand: true
    dst: /usr/share/doc/redoubt/changelog.gz
    file_info: {mode: 0644}
  - src: deploy/package/lintian-overrides
    dst: /usr/share/lintian/overrides/redoubt
    file_info: {mode: 0644}
    packager: deb
scripts:
  postinstall: deploy/package/postinstall.sh
  preremove: deploy/package/preremove.sh
  postremove: deploy/package/postremove.sh
rpm:
  # The default is the name of the machine, which would make builds differ.
  buildhost: localhost
overrides:
  deb:
    depends: [passwd]
  rpm:
    depends: [shadow-utils, findutils]
