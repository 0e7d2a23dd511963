package fabric

// Permissions is the part of an inode's attributes that says who may use it.
type Permissions struct {
	UID, GID uint32
	Mode     uint16
}

// Permissions returns the owner, group and mode of a.
func (a *Attr) Permissions() Permissions { return Permissions{a.UID, a.GID, a.Mode} }

// SetPermissions replaces the owner, group and mode of a.
func (a *Attr) SetPermissions(p Permissions) { a.UID, a.GID, a.Mode = p.UID, p.GID, p.Mode }

// Within returns p without the bits that could give anybody more than limit does. Who is in which group is not known, so with
// another owner or group it may take more than it has to.
func (p Permissions) Within(limit Permissions) Permissions {
	const all = 7
	limitOwner, limitGroup, limitOther := limit.Mode>>6&all, limit.Mode>>3&all, limit.Mode&all
	owner, group, other := limitOwner, limitGroup, limitOther
	if p.GID != limit.GID {
		group = limitGroup & limitOther
		other = group
	}
	if p.UID != limit.UID {
		owner = limitGroup & limitOther
		if limit.UID != 0 { // that user is now among the group or the others
			group &= limitOwner
			other &= limitOwner
		}
	}
	if p.UID == 0 {
		owner = all
	}
	p.Mode &= ^ModePerm | owner<<6 | group<<3 | other
	return p
}

// Reading returns p as a limit on reading an inode of type t, which leaves writing alone. Whoever may read a file could run
// a copy of it, so that includes executing.
func (p Permissions) Reading(t Type) Permissions {
	if t != TypeDir {
		p.Mode |= p.Mode & 0o444 >> 2
	}
	p.Mode = p.Mode&ModePerm | 0o222
	return p
}

// Entering returns a directory's permissions as a limit on what lies below it: all for those who may search it, and nothing
// for the rest.
func (p Permissions) Entering() Permissions {
	p.Mode = p.Mode & 0o111 * 7
	return p
}

// SameForAll reports whether the owner and the group make no difference to reading and executing.
func (p Permissions) SameForAll() bool { return p.Mode&0o555 == p.Mode&0o5*0o111 }

// Withdraws reports whether somebody may lose the right to read an inode of type t when its permissions change from p to next.
func (p Permissions) Withdraws(t Type, next Permissions) bool { return p.Within(next.Reading(t)) != p }

// NarrowedTo returns p for a copy of type t: the group and others lose all that they have unless they can read source. The owner
// keeps its bits, which it could set anyway.
func (p Permissions) NarrowedTo(t Type, source Permissions) Permissions {
	lost := (p.Mode &^ p.Within(source.Reading(t)).Mode) & 0o077
	p.Mode &^= lost | lost&0o044>>1 | lost&0o011<<1
	return p
}

// IsWithin reports whether p lets nobody but its owner read a directory who cannot read one with the permissions limit.
func (p Permissions) IsWithin(limit Permissions) bool { return p.NarrowedTo(TypeDir, limit) == p }

// Overwritten returns the permissions of a file that had p, once it holds a copy of source. It keeps its own, without the
// readers that source lacks, and is executable if source is.
func (p Permissions) Overwritten(source Permissions) Permissions {
	p.Mode = p.Mode&0o666 | source.Mode&(p.Mode&0o444>>2)
	return p.NarrowedTo(TypeFile, source)
}
