"""Bids that end with their winner, and transactions that take turns."""

import asyncio
import threading
from unittest import mock

import foxmq
from foxmq import aio
from harness import BRIEF, PATIENCE, Case, background, node, until


class Bid(Case):
    def test_it_ends_with_its_release_or_its_winner(self):
        seen = self.other.subscribe(self.a)
        with self.client.own_first(self.a, "me") as bid:
            self.assertIsNone(self.other.own_first(self.a, "other"))
            self.assertFalse(bid.lost.is_set())
        self.assertTrue(bid.lost.is_set())

        again = self.client.own_first(self.a, "again")
        bid.release()
        self.assertEqual(self.value(self.a), "again")
        self.client.close()
        self.assertTrue(again.lost.wait(PATIENCE))
        self.expect(seen, (self.a, "me"), (self.a, ""), (self.a, "again"), (self.a, ""))

    def test_release_leaves_a_later_value(self):
        with self.client.own_first(self.a, "me"):
            self.client.publish(self.a, "done", retain=True)
        self.assertEqual(self.value(self.a), "done")
        self.assertRaises(ValueError, self.client.own_first, self.b, "")

    def test_it_is_placed_again_until_another_has_won(self):
        seen = self.other.subscribe(self.a)
        self.proxy.mute()
        result = background(self.client.own_first, self.a, "me")
        self.expect(seen, (self.a, "me"))
        self.proxy.cut()
        bid = result.result(PATIENCE)
        self.expect(seen, (self.a, ""), (self.a, "me"))

        self.proxy.cut()
        self.expect(seen, (self.a, ""), (self.a, "me"))
        self.assertFalse(bid.lost.is_set())

        with self.assertLogs("foxmq", "WARNING") as logged:
            with self.proxy.outage(self.client):
                self.proxy.reset()
                until(lambda: self.other.first(self.a, "other"))
            self.assertTrue(bid.lost.wait(PATIENCE))
        self.assertIn("is lost", logged.output[-1])
        self.assertEqual(self.value(self.a), "other")

    def test_a_win_is_released_if_its_caller_has_left(self):
        seen = self.other.subscribe(self.a)
        answered = threading.Event()
        publish = self.client._async._outbox.publish

        async def answer_late(write):
            version = await publish(write)
            await asyncio.to_thread(answered.wait)
            return version

        self.client._async._outbox.publish = answer_late
        self.assertRaises(foxmq.UnknownOutcome, self.client.own_first, self.a, "me", timeout=BRIEF)
        self.assertRaises(foxmq.Timeout, self.client.own_first, self.a, "waits", timeout=BRIEF)
        answered.set()
        self.assertTrue(self.client.own_first(self.a, "again"))
        self.expect(seen, (self.a, "me"), (self.a, ""), (self.a, "again"))

    def test_it_waits_for_the_deletion_of_its_earlier_win(self):
        bid = self.client.own_first(self.a, "me")
        with self.proxy.outage(self.client):
            self.other.publish(self.a, "earlier", retain=True, correlation_data=self.other.get(self.a).correlation_data)
        self.client.get(self.a)  # follows the new bid
        self.other.publish(self.a, "", retain=True)
        until(lambda: self.value(self.a) == "me")
        self.assertFalse(bid.lost.is_set())

    def test_a_release_during_an_outage_is_final(self):
        seen = self.other.subscribe(self.a)
        bid = self.client.own_first(self.a, "me")
        with self.proxy.outage(self.client):
            bid.release()
        self.client.publish(self.a, "end")
        self.expect(seen, (self.a, "me"), (self.a, ""), (self.a, "end"))


class Turns(Case):
    def test_calls_with_nothing_to_write_go_on_together(self):
        first_attempts, later_attempts = threading.Barrier(8), threading.Barrier(6)
        retries = []

        def set_if_absent(old):
            if not old[self.a]:
                first_attempts.wait(PATIENCE)
                return {self.a: "set"}

            retries.append(old)
            if len(retries) == 1:
                until(lambda: len(self.client._async._turns._lines[self.a]) == 7)
            else:
                later_attempts.wait(PATIENCE)

        with mock.patch("foxmq._turns.LONGEST_CHANGE", 10 * PATIENCE):
            for call in [background(self.client.transact, self.a, set_if_absent) for _ in range(8)]:
                call.result(PATIENCE)

    def test_transactions_on_one_topic_are_repeated_in_turns(self):
        attempts = []

        def add(old):
            attempts.append(old)
            return {self.a: str(int(old[self.a] or 0) + 1)}

        async def add_400():
            async with aio.connect(node().mqtt, username="agent", password=node().password, timeout=10 * PATIENCE) as client:
                await asyncio.gather(*(client.transact(self.a, add) for _ in range(400)))

        asyncio.run(add_400())
        self.assertEqual(self.value(self.a), "400")
        self.assertLessEqual(len(attempts), 1000)

    def test_a_nested_transaction_passes_the_turn_of_its_caller(self):
        def append(letter, in_turn=lambda: None):
            attempts = []

            def change(old):
                attempts.append(old)
                if len(attempts) == 1:  # this attempt conflicts, so the next has a turn
                    self.client.publish(self.a, old[self.a] or b"-", retain=True)
                if len(attempts) == 2:
                    in_turn()
                return {self.a: (old[self.a] or b"") + letter}

            self.client.transact(self.a, change)

        append(b"a", lambda: append(b"b"))
        self.assertEqual(self.value(self.a), "-ba")
        until(lambda: not any(self.client._async._turns._lines.values()))
