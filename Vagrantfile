# Three servers of one cluster, from the Debian package:
#
#   npm run package -- --with-node
#   vagrant up
#   vagrant ssh node-1 -c "sudo balsactl status"
#
# All share 192.168.56.10 for the API: a copy of /var/lib/balsa/admin.kubeconfig works here while any two of them live.
# The first creates the cluster; the others wait for it, and join with the secret that all of them are given.

require "fileutils"
require "securerandom"

NODES = (1..Integer(ENV.fetch("BALSA_NODES", "3"))).map { |i| ["node-#{i}", "192.168.56.#{10 + i}"] }.freeze
FIRST = NODES.first.last
API = "192.168.56.10".freeze
SECRET = File.expand_path("balsa-server-token", ENV.fetch("VAGRANT_DOTFILE_PATH", File.join(__dir__, ".vagrant")))

package = Dir[File.join(__dir__, "dist", "balsa_*.deb")].max_by { |path| File.mtime(path) }
if package.nil? && (ARGV.include?("up") || ARGV.include?("provision"))
  abort "There is no package yet: npm run package -- --with-node"
end
unless File.exist?(SECRET)
  FileUtils.mkdir_p(File.dirname(SECRET))
  File.write(SECRET, SecureRandom.hex(32), perm: 0o600)
end

PROVISION = <<~SHELL.freeze
  set -e
  export BALSA_API_ADDRESS=#{API} BALSA_SERVER_TOKEN_FILE=/etc/balsa/server-token
  install -D -m 600 /tmp/server-token "$BALSA_SERVER_TOKEN_FILE"
  rm /tmp/server-token
  sh /tmp/provision.sh /tmp/balsa.deb "$1" #{FIRST}
SHELL

Vagrant.configure("2") do |config|
  config.vm.box = "debian/bookworm64"
  config.vm.synced_folder ".", "/vagrant", disabled: true
  config.vm.provider("virtualbox") { |machine| machine.memory = 2048; machine.cpus = 2 }
  config.vm.provider("libvirt") { |machine| machine.memory = 2048; machine.cpus = 2 }

  NODES.each do |name, address|
    config.vm.define name do |node|
      node.vm.hostname = name
      node.vm.network "private_network", ip: address
      # Without a package machines can still be looked at and destroyed.
      next if package.nil?

      node.vm.provision "file", source: package, destination: "/tmp/balsa.deb"
      node.vm.provision "file", source: File.join(__dir__, "deploy", "provision.sh"), destination: "/tmp/provision.sh"
      node.vm.provision "file", source: SECRET, destination: "/tmp/server-token"
      node.vm.provision "shell", inline: PROVISION, args: [address]
    end
  end
end
