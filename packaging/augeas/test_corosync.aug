(* Tests of the Corosync lens: augparse -I . test_corosync.aug *)
module Test_corosync =

let cluster = "# Two links.
totem {
	cluster_name: my cluster
	interface {
		linknumber: 1
	}
}

nodelist {
	node {
		nodeid: 1
		ring0_addr: fd00::1
	}
	node {
		nodeid: 2
	}
}
"

test Corosync.lns get cluster =
  { "#comment" = "Two links." }
  { "totem"
    { "cluster_name" = "my cluster" }
    { "interface" { "linknumber" = "1" } } }
  { }
  { "nodelist"
    { "node" { "nodeid" = "1" } { "ring0_addr" = "fd00::1" } }
    { "node" { "nodeid" = "2" } } }

(* Unusual lines that the daemon accepts. *)
test Corosync.lns get "totem: {\r\n  key :a # } \r\n\r\n  empty:\r\n  none{\r\n  }\r\n}\r\n" =
  { "totem" { "key" = "a # }" } { } { "empty" { "#empty" } } { "none" } }

(* Lines that the daemon refuses. *)
test Corosync.lns get "totem {\n" = *
test Corosync.lns get "totem\n{\n}\n" = *
test Corosync.lns get "totem {\n} # end\n" = *
test Corosync.lns get "totem {\nname: a{b\n}\n" = *

(* An edit keeps the layout of the other lines. *)
test Corosync.lns put cluster after
  set "/totem/cluster_name" "other";
  rm "/nodelist/node[nodeid = '2']";
  set "/quorum/device/net/host" "arbiter"
= "# Two links.
totem {
	cluster_name: other
	interface {
		linknumber: 1
	}
}

nodelist {
	node {
		nodeid: 1
		ring0_addr: fd00::1
	}
}
quorum {
device {
net {
host: arbiter
}
}
}
"

(* A value that would break the file is not written. *)
test Corosync.lns put cluster after set "/totem/cluster_name" "a {" = *
