/**
 * A script that answers as journalctl of systemd 252 does after a failed start on a node with 30 pods.
 * That journalctl counts `--lines` from the start of `--since`, unless it has `--reverse`.
 */
export const crowdedJournal = `journal() {
  seq -f 'balsad.service: Found left-over process %g (containerd-shim) in control group while starting unit. Ignoring.
This usually indicates unclean termination of a previous run, or service implementation deficiencies.' 30
  seq -f 'step %g of the start' 30
  echo last words
  seq -f 'balsad.service: Unit process %g (containerd-shim) remains running after unit stopped.' 30
}
lines=$(echo "$*" | sed -n 's/.*--lines \\([0-9]*\\).*/\\1/p')
case $* in *--reverse*) journal | tac ;; *) journal ;; esac | head -n "\${lines:-9999}"`;
