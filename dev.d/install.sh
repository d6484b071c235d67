# shellcheck shell=bash
# Installs the Debian packages and the Rust toolchain that a command of ./dev needs.

# need COMMAND PACKAGE: remembers the Debian package if the command, or the absolute path, is not there. Our own wrappers do not count.
MISSING=()
need() { PATH=${PATH//"$WRAPPERS:"/} command -v "$1" >/dev/null || [[ $1 == /* && -e $1 ]] || MISSING+=("$2"); }

is_root() { [ "$(id -u)" = 0 ]; }

# Debian starts the service of each package that it installs. The tests run their own, and etcd's would take the store's ports.
UNWANTED_SERVICES=(etcd-server:etcd haproxy:haproxy prometheus:prometheus docker-registry:docker-registry nginx:nginx)

install_missing() {
  local entry new_services=()
  [ ${#MISSING[@]} -gt 0 ] || return 0
  mapfile -t MISSING < <(printf '%s\n' "${MISSING[@]}" | sort -u)
  command -v apt-get >/dev/null || die "missing: ${MISSING[*]} (Debian package names); install them with this system's package tool and call again"
  is_root || die "missing: ${MISSING[*]}; run as root, or install them with: sudo apt-get update && sudo apt-get install ${MISSING[*]}"
  for entry in "${UNWANTED_SERVICES[@]}"; do
    if [[ " ${MISSING[*]} " == *" ${entry%:*} "* ]] && ! dpkg --status "${entry%:*}" &>/dev/null; then new_services+=("${entry#*:}"); fi
  done
  say "installing ${MISSING[*]}"
  # One broken source fails the update, although the others may have the packages. A new machine's own updates may hold the lock.
  apt-get update -qq || say "apt-get update failed; trying with the package lists as they are"
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends -o DPkg::Lock::Timeout=300 "${MISSING[@]}" >/dev/null ||
    die "apt-get could not install ${MISSING[*]}: correct the error above, and call again"
  MISSING=()
  if [ ${#new_services[@]} -gt 0 ] && [ -d /run/systemd/system ]; then systemctl disable --now "${new_services[@]}"; fi
}

need_downloads() {
  need curl curl
  # curl only recommends it, and without it neither rustup nor cargo trusts a server.
  need /etc/ssl/certs/ca-certificates.crt ca-certificates
}

need_build() {
  need g++ g++
  need git git
  need make make
  need_downloads
  need clang clang
  compgen -G '/usr/lib/llvm-*/lib/libclang*.so*' >/dev/null || MISSING+=(libclang-dev)
}

# Our images have no C library, and Debian's usual busybox needs one.
need_static_busybox() { { [ -e /bin/busybox ] && ! ldd /bin/busybox &>/dev/null; } || MISSING+=(busybox-static); }

need_run() {
  need containerd containerd
  need runc runc
  need nft nftables
  need ip iproute2
  need conntrack conntrack
  { [ -e /usr/lib/cni/bridge ] || [ -e /opt/cni/bin/bridge ]; } || MISSING+=(containernetworking-plugins)
  need_static_busybox
}

need_test() {
  need etcd etcd-server
  need etcdctl etcd-client
  need_kubectl
  need nsenter util-linux
  need openssl openssl
  need age age
  need iptables iptables
  need wg wireguard-tools
  need wireguard-go wireguard-go
  need dbus-daemon dbus-daemon
  need haproxy haproxy
  need docker-registry docker-registry
  need tinyproxy tinyproxy-bin
  need prometheus prometheus
  need jq jq
  need chromedriver chromium-driver
  need_package
}

need_package() {
  need strip binutils
  need jq jq
  need dpkg-shlibdeps dpkg-dev
  need_static_busybox
}

need_replaced() {
  need dnsmasq dnsmasq-base
  need jq jq
  need openssl openssl
  need nginx nginx
  need /usr/lib/nginx/modules/ngx_http_lua_module.so libnginx-mod-http-lua
  need /usr/lib/nginx/modules/ngx_http_headers_more_filter_module.so libnginx-mod-http-headers-more-filter
  need /usr/lib/nginx/modules/ngx_http_set_misc_module.so libnginx-mod-http-set-misc
  need /usr/share/lua/5.1/cjson/util.lua lua-cjson
  need /usr/share/lua/5.1/nginx/cookie.lua lua-nginx-cookie
  need /usr/share/lua/5.1/nginx/dns/resolver.lua lua-nginx-dns
}

need_lab() {
  need iptables iptables
  need nft nftables
  need ip iproute2
  need nsenter util-linux
  need etcd etcd-server
  # Of a cluster's machines.
  need_run
  need_kubectl
}

version_at_least() { [ "$(printf '%s\n%s\n' "$2" "$1" | sort -V | head -n 1)" = "$2" ]; }

rust() {
  local have
  [ -f "$HOME/.cargo/env" ] && . "$HOME/.cargo/env"
  have=$(rustc --version 2>/dev/null | cut -d' ' -f2 || true)
  if [ -n "$have" ] && version_at_least "$have" "$RUST_MINIMUM"; then return; fi
  if command -v rustup >/dev/null; then
    say "updating Rust (have ${have:-none}, need $RUST_MINIMUM)"
    rustup toolchain install "$RUST_MINIMUM" --profile minimal -c clippy -c rustfmt ||
      die "Rust $RUST_MINIMUM or newer is needed and rustup could not fetch it: install it by hand (rustup.rs) and call again"
    export RUSTUP_TOOLCHAIN=$RUST_MINIMUM
    return
  fi
  say "installing Rust $RUST_MINIMUM through rustup"
  { curl --proto '=https' --tlsv1.2 -sSf https://sh.rustup.rs | sh -s -- -y -q --profile minimal --default-toolchain "$RUST_MINIMUM" -c clippy -c rustfmt; } ||
    die "Rust $RUST_MINIMUM or newer is needed and rustup could not be reached: install it by hand (rustup.rs) and call again"
  . "$HOME/.cargo/env"
}

# need_cargo_tool CRATE: compiles it like the quick build, because optimizing it would take longer than running it.
need_cargo_tool() {
  ! command -v "$1" >/dev/null || return 0
  say "installing $1"
  # A tool's own profile may optimize its libraries.
  RUSTC_WRAPPER=$PWD/.cargo/quick-rustc cargo install --locked --debug \
    --config=profile.dev{,'.package."*"'}.{opt-level=0,debug=false,debug-assertions=false,codegen-units=1} \
    --root "$CARGO_TARGET_DIR/tools" --target-dir "$CARGO_TARGET_DIR/tools" "$1"
}
