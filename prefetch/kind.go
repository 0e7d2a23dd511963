package prefetch

import "strings"

// Kind is the type of a file, as far as the suffix of its name tells. Files of one data set have one Kind.
// The values are stored in the saved state.
type Kind uint16

// The kinds that models know by name. Any other suffix maps to a hash above them.
const (
	NoSuffix Kind = iota
	Image
	Zip
	Parquet
	Safetensors
	Tar
	namedKinds = 16
)

// KindOf returns the Kind of a file name. All image formats are one Kind, because image data sets mix them.
func KindOf(name string) Kind {
	const longest = len("safetensors")
	if library := strings.Index(name, ".so."); library > 0 && strings.Trim(name[library+len(".so"):], ".0123456789") == "" {
		name = name[:library+len(".so")] // without its version
	}
	dot := strings.LastIndexByte(name, '.')
	if dot <= 0 || len(name)-dot-1 > longest {
		return NoSuffix
	}
	var buf [longest]byte
	suffix, hash := buf[:0], uint32(2166136261)
	for _, c := range []byte(name[dot+1:]) {
		switch {
		case 'A' <= c && c <= 'Z':
			c += 'a' - 'A'
		case '0' <= c && c <= '9':
			continue // shards are often numbered in their suffix: data.00017
		}
		suffix, hash = append(suffix, c), (hash^uint32(c))*16777619
	}
	switch string(suffix) {
	case "jpg", "jpeg", "png", "ppm", "bmp", "pgm", "tif", "tiff", "webp":
		return Image
	case "zip", "npz", "pt", "pth", "whl", "jar":
		return Zip
	case "parquet":
		return Parquet
	case "safetensors":
		return Safetensors
	case "tar":
		return Tar
	}
	return Kind(namedKinds + hash%(1<<16-namedKinds))
}
