(*
Module: Corosync
  Reads and edits corosync.conf(5), and the files in uidgid.d and service.d.

  The lens follows the grammar of the file and knows no key by name, so it accepts the files of every version.
  A section is a node without a value, and a setting is a node with one. 'corosync -t' validates the result.

About: Example
  > augtool -s set /files/etc/corosync/corosync.conf/totem/token 5000
*)
module Corosync =

autoload xfm

let margin = del /[ \t]*/ ""
let line_end = del /[ \t]*\r?\n/ "\n"

(* The characters that the configuration map allows in a name, except the separators of Augeas and of the file. *)
let name = key /[A-Za-z0-9_.-]+/

(* A value runs to the end of its line: '#' starts no comment there, and quotes are part of it. *)
let text = /[^{ \t\r\n]([^{\r\n]*[^{ \t\r\n])?/

let setting = [ margin . name . del /[ \t]*:[ \t]*/ ": " . store text . line_end ]

let line = setting | Util.comment | Util.empty_dos

(* Augeas cannot tell an empty value from none, so a setting without text has the child "#empty". *)
let no_text = del /[ \t]*:/ ":" . [ label "#empty" . line_end ]

let braces (content:lens) = del /[ \t:]*\{/ " {" . line_end . content* . margin . Util.del_str "}" . line_end

let rec entry = line | [ margin . name . (no_text | braces entry) ]

let lns = entry*

let files = incl "/etc/corosync/corosync.conf"
          . incl "/etc/corosync/uidgid.d/*"
          . incl "/etc/corosync/service.d/*"
          . Util.stdexcl

let xfm = transform lns files
