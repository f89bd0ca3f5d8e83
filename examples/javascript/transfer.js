// Pay 1 to the shop 20 times. Both accounts change together, however many agents pay at once.
const { run } = require('./agent')

const SHOP = 'account/shop'
const OPENING_BALANCE = 100
const PAYMENTS = 20

run(async (client) => {
  const mine = `account/${client.clientId}`
  for (let paid = 1; paid <= PAYMENTS; paid++) {
    await client.transact([mine, SHOP], (accounts) => ({
      [mine]: `${Number(accounts[mine]?.text ?? OPENING_BALANCE) - 1}`,
      [SHOP]: `${Number(accounts[SHOP]?.text ?? OPENING_BALANCE) + 1}`
    }))
    console.log(`${client.clientId} has paid ${paid}`)
  }
})
