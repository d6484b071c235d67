#!/bin/bash
# ./dev notices a missing or outdated tool before it builds. The PATH has no program that could download or compile.
mkdir path
ln -s /usr/bin/{bash,cat,chmod,cp,dirname,grep,head,id,mkdir,mv,sed,sha256sum,sort,uname} path
# The old file goes first, because it may be a link to the real program.
fake() { rm -f "$1" && printf '#!/bin/sh\n%s\n' "$2" >"$1" && chmod +x "$1"; }
fake_kubectl() { fake "$1" "echo '\"gitVersion\": \"$2\"'"; }

# ./dev puts a wrapper of make on the PATH, which is no substitute.
refuses 'needs these Debian packages.* make ' env PATH="$PWD/path" ./dev test --unit

# It serves the files `served` and `checksum`.
fake path/curl 'if [ "$4" = --output ]; then cp served "$5"; else cat checksum; fi'
chosen_kubectl() { PATH=$PWD/path bash -c '. ./dev help >/dev/null; need_kubectl; kubectl'; }
fake_kubectl path/kubectl v1.32.0
says 'v1\.32\.0' chosen_kubectl

fake_kubectl path/kubectl v1.20.2
fake_kubectl served v1.37.3
sha256sum </dev/null | cut -d' ' -f1 >checksum
refuses 'kubectl 1\.32 or newer could not be downloaded' chosen_kubectl
sha256sum <served | cut -d' ' -f1 >checksum
says 'gitVersion": "v1\.37\.3' chosen_kubectl
omits downloading chosen_kubectl

# A failed installation stops the script, also inside a condition. A busybox that needs libraries does not count.
fake path/id 'echo 0'
fake path/apt-get 'exit 100'
fake path/ldd 'echo libc.so.6'
refuses 'apt-get could not install busybox-static' env PATH="$PWD/path" bash -c '. ./dev help >/dev/null; need_static_busybox; install_missing || true'
says 'start a one-node cluster' env PATH="$PWD/path" ./dev up --help
refuses 'programs is /.*/nowhere, which lacks' env PATH="$PWD/path" ./dev package --programs nowhere
