//go:build !purego

#include "textflag.h"

// Message A has its state in X1 (a, b, e, f) and X2 (c, d, g, h), and the next 16 words of its schedule in X3 to X6. Message B has
// them in X7, X8, and X9 to X12. SHA256RNDS2 takes its words from X0.

// LOAD reads the ith four words of both blocks.
#define LOAD(i, a, b) \
	VMOVDQU (16*i)(SI), a;           \
	VMOVDQU (16*i)(DI), b;           \
	VPSHUFB ·reverseWords(SB), a, a; \
	VPSHUFB ·reverseWords(SB), b, b

// ROUNDS makes the ith four rounds of both blocks, with the words in a and b.
#define ROUNDS(i, a, b) \
	VPADDD      (16*i)(AX), a, X13; \
	VPADDD      (16*i)(AX), b, X14; \
	VMOVDQA     X13, X0;            \
	SHA256RNDS2 X0, X1, X2;         \
	VMOVDQA     X14, X0;            \
	SHA256RNDS2 X0, X7, X8;         \
	VPSHUFD     $0x0e, X13, X0;     \
	SHA256RNDS2 X0, X2, X1;         \
	VPSHUFD     $0x0e, X14, X0;     \
	SHA256RNDS2 X0, X8, X7

// SCHEDULE replaces w0 by the four words that follow w3.
#define SCHEDULE(w0, w1, w2, w3) \
	SHA256MSG1 w1, w0;          \
	VPALIGNR   $4, w2, w3, X13; \
	VPADDD     X13, w0, w0;     \
	SHA256MSG2 w3, w0

// STEP makes four rounds, and the words for those that come 16 rounds later.
#define STEP(i, a0, a1, a2, a3, b0, b1, b2, b3) \
	ROUNDS(i, a0, b0);        \
	SCHEDULE(a0, a1, a2, a3); \
	SCHEDULE(b0, b1, b2, b3)

// STORE writes a state to (AX) as the hash.
#define STORE(abef, cdgh) \
	VPUNPCKHQDQ abef, cdgh, X13;           \
	VPUNPCKLQDQ abef, cdgh, X14;           \
	VPSHUFB     ·reverseAll(SB), X13, X13; \
	VPSHUFB     ·reverseAll(SB), X14, X14; \
	VMOVDQU     X13, (AX);                 \
	VMOVDQU     X14, 16(AX)

// func sumTwo(sumA, sumB *Hash, a, b *byte, blocks int)
TEXT ·sumTwo(SB), NOSPLIT, $64-40
	MOVQ    a+16(FP), SI
	MOVQ    b+24(FP), DI
	MOVQ    blocks+32(FP), CX
	LEAQ    ·constants(SB), AX
	VMOVDQU ·initial+0(SB), X1
	VMOVDQU ·initial+16(SB), X2
	VMOVDQA X1, X7
	VMOVDQA X2, X8

block:
	VMOVDQU X1, 0(SP)
	VMOVDQU X2, 16(SP)
	VMOVDQU X7, 32(SP)
	VMOVDQU X8, 48(SP)

	LOAD(0, X3, X9)
	LOAD(1, X4, X10)
	LOAD(2, X5, X11)
	LOAD(3, X6, X12)
	STEP(0, X3, X4, X5, X6, X9, X10, X11, X12)
	STEP(1, X4, X5, X6, X3, X10, X11, X12, X9)
	STEP(2, X5, X6, X3, X4, X11, X12, X9, X10)
	STEP(3, X6, X3, X4, X5, X12, X9, X10, X11)
	STEP(4, X3, X4, X5, X6, X9, X10, X11, X12)
	STEP(5, X4, X5, X6, X3, X10, X11, X12, X9)
	STEP(6, X5, X6, X3, X4, X11, X12, X9, X10)
	STEP(7, X6, X3, X4, X5, X12, X9, X10, X11)
	STEP(8, X3, X4, X5, X6, X9, X10, X11, X12)
	STEP(9, X4, X5, X6, X3, X10, X11, X12, X9)
	STEP(10, X5, X6, X3, X4, X11, X12, X9, X10)
	STEP(11, X6, X3, X4, X5, X12, X9, X10, X11)
	ROUNDS(12, X3, X9)
	ROUNDS(13, X4, X10)
	ROUNDS(14, X5, X11)
	ROUNDS(15, X6, X12)

	VPADDD 0(SP), X1, X1
	VPADDD 16(SP), X2, X2
	VPADDD 32(SP), X7, X7
	VPADDD 48(SP), X8, X8
	ADDQ   $64, SI
	ADDQ   $64, DI
	DECQ   CX
	JNZ    block

	MOVQ sumA+0(FP), AX
	STORE(X1, X2)
	MOVQ sumB+8(FP), AX
	STORE(X7, X8)
	RET

// func hasSHA() bool
TEXT ·hasSHA(SB), NOSPLIT, $0-1
	MOVL  $7, AX
	XORL  CX, CX
	CPUID
	BTL   $29, BX
	SETCS ret+0(FP)
	RET
