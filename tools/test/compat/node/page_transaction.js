// The scene "transaction" of page.js: the group billing waits behind an open transaction whose id is the hostile name.
module.exports = async ({page, urls, markup, row, see, check}) => {
  await page.goto(urls[0]);
  await see("#alerts", /"billing"\) have unread records behind the transaction of/);
  await page.goto(urls[0] + "#/groups");
  await row("main", "billing", "transaction").waitFor();
  await check("groups-transaction");
  await page.getByRole("link", {name: "billing", exact: true}).click();
  await see("main .alert", `11 record(s) of the lag (orders:0 from offset 0) are behind the transaction of ${JSON.stringify(markup)}`);
  await check("group-transaction");
  console.log("abort");
  await page.locator("main .alert").waitFor({state: "detached"});
};
