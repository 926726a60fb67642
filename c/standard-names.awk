# Reads a header of include/corosync-ts, and writes the source of its library with the standard names: for each
# function that the header renames, one with the original name that calls it. Every parameter must have a name.

FNR == 1 {
	header = FILENAME
	sub(/.*\//, "", header)
	print "#include <corosync/" header ">"
}

$1 == "#define" && $3 ~ /^corosync_ts_/ {
	renamed[$2] = $3
}

/^cs_error_t /, /;$/ {
	declaration = declaration $0
	if (sub(/;$/, "", declaration)) {
		forward(declaration)
		declaration = ""
	}
}

function forward(prototype,    words, count, name, arguments, i) {
	count = split(prototype, words, /[(,)]/)
	name = last_word(words[1])
	for (i = 2; i < count; i++)
		if (words[i] != "void")
			arguments = arguments (i > 2 ? ", " : "") last_word(words[i])
	printf "\n#undef %s\n%s\n{\n\treturn %s(%s);\n}\n", name, prototype, renamed[name], arguments
}

function last_word(text) {
	sub(/.*[ *]/, "", text)
	return text
}
