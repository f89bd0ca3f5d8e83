package admission

import (
	"encoding/binary"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// IsInvitation reports whether a record's key is that of an invitation.
func IsInvitation(key []byte) bool {
	return len(key) > 2 && key[0] == record.KindMember && key[1] == record.SubkindInvitation
}

// InvitationIn returns the key in the value of an invitation's record, and whether it was revoked.
func InvitationIn(value []byte) (key follower.Key, revoked bool) {
	copy(key[:], value)
	return key, len(value) > 0 && value[len(value)-1] != 0
}

func (v *invitation) AppendKey(dst []byte) []byte {
	dst = append(dst, record.KindMember, record.SubkindInvitation)
	return binary.BigEndian.AppendUint64(dst, v.Index)
}

func (v *invitation) AppendValue(dst []byte) []byte {
	dst = append(dst, v.Key[:]...)
	dst = append(dst, v.Cluster[:]...)
	dst = codec.AppendNumbers(dst,
		v.Index,
		uint64(v.Member),
		uint64(v.Created),
		uint64(v.Until),
	)
	return append(dst, codec.Bit(v.Revoked, 1))
}

// LoadInvitation reads the record of an invitation.
func (all *Table) LoadInvitation(r *record.Reader) record.Record {
	v := &invitation{}
	v.Key = r.PublicKey()
	v.Cluster = r.Domain()
	v.Index = r.PastIndex()
	v.Member = r.MemberNumber()
	v.Created = r.Time()
	v.Until = r.Time()
	v.Revoked = r.Bool()

	r.Check(all.invited[v.Key] == nil, "two invitations have the same key")
	r.Check(len(all.invitations) < mostInvitations, "too many invitations")
	all.add(v)
	return v
}

func (f *formerFollower) AppendKey(dst []byte) []byte {
	dst = append(dst, record.KindMember, record.SubkindFormerFollower)
	return binary.BigEndian.AppendUint64(dst, f.serial)
}

func (f *formerFollower) AppendValue(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, f.serial)
	dst = append(dst, f.key[:]...)
	return append(dst, byte(f.reason))
}

// LoadFormer reads the record of a former follower, whose key must not be admitted.
func (all *Table) LoadFormer(r *record.Reader, admitted func(follower.Key) bool) record.Record {
	f := &formerFollower{}
	f.serial = r.AtMost(all.lastFormer)
	f.key = r.PublicKey()
	f.reason = follower.Refusal(r.Byte())

	known := f.reason == follower.ErrRemoved || f.reason == follower.ErrRevoked || f.reason == follower.ErrDropped
	r.Check(known, "a follower has left for an unknown reason")
	r.Check(!admitted(f.key), "a former follower is still in the table")
	r.Check(len(all.former) < MaxFollowers, "too many former followers")

	all.former = append(all.former, f)
	return f
}

// AppendSerial appends the table's field of the record that all followers share.
func (all *Table) AppendSerial(dst []byte) []byte {
	return codec.AppendNumbers(dst, all.lastFormer)
}

// LoadSerial reads what AppendSerial wrote.
func (all *Table) LoadSerial(r *record.Reader) { all.lastFormer = r.AtMost(r.LastIndex) }

// EachRecord calls f for each record of the table.
func (all *Table) EachRecord(f func(record.Record)) {
	for _, v := range all.invitations {
		f(v)
	}
	for _, former := range all.former {
		f(former)
	}
}
